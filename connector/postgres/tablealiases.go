package postgres

import (
	"context"
	"slices"
	"sync"
)

// Two spellings of a key are two rows of the job's table, so a TableSink gets their changes in no particular order. If
// the job replaces "Ida" with "ida", the destination must end with that row, even if the deletion comes second.

// survivor is the last upsert of a key that the batch does not delete in the same spelling afterwards.
type survivor struct {
	row       []byte
	eventTime int64
	// position counts the changes of the batch from 1.
	position int
}

// protectSurvivors returns the changes of a TableSink, in which each deletion is followed by the survivor among its
// aliases. If the caller postpones deletions, such a deletion is omitted instead. The result may be read only once.
func (t *transaction) protectSurvivors(ctx context.Context, rows loggedRows, postponesDeletions bool) loggedRows {
	var key []byte
	var position int
	appendKey, isUnusual := t.keyAppender(), t.unusualKeyTest()
	survivors := sync.OnceValues(func() (map[string]survivor, error) { return t.findSurvivors(ctx, rows) })
	// A deletion that keeps its place can only undo earlier rows, so it is harmless until a spelling is unusual.
	mayHaveAliases := postponesDeletions && slices.ContainsFunc(t.key, func(at int) bool {
		return usualSpelling(t.targets[at], t.layout.types[at]) != nil
	})
	return func(fn func([]byte, int64) error) error {
		return rows(func(row []byte, eventTime int64) error {
			position++
			mayHaveAliases = mayHaveAliases || (!isDeadLetter(row) && isUnusual(row))
			if !mayHaveAliases || !isDeletion(row) {
				return fn(row, eventTime)
			}
			all, err := survivors()
			if err == nil {
				key, err = appendKey(key[:0], row)
			}
			if err != nil {
				return err
			}
			s, found := all[string(key)]
			if found && postponesDeletions {
				return nil
			}
			if err := fn(row, eventTime); err != nil || !found || s.position > position {
				return err
			}
			return fn(s.row, s.eventTime)
		})
	}
}

// findSurvivors returns the latest survivor among the aliases of each spelling that has any.
func (t *transaction) findSurvivors(ctx context.Context, rows loggedRows) (map[string]survivor, error) {
	known, err := t.findAliases(ctx, rows)
	if err != nil || len(known) == 0 {
		return nil, err
	}
	var key []byte
	var position int
	appendKey, bySpelling := t.keyAppender(), map[string]survivor{}
	err = rows(func(row []byte, eventTime int64) (err error) {
		position++
		if isDeadLetter(row) {
			return nil
		}
		if key, err = appendKey(key[:0], row); err != nil {
			return err
		}
		if isDeletion(row) {
			delete(bySpelling, string(key))
		} else if _, hasAlias := known[string(key)]; hasAlias {
			bySpelling[string(key)] = survivor{slices.Clone(row), eventTime, position}
		}
		return nil
	})
	latest := map[string]survivor{}
	for spelling, s := range bySpelling {
		if chosen := known[spelling]; s.position > latest[chosen].position {
			latest[chosen] = s
		}
	}
	survivors := map[string]survivor{}
	for spelling, chosen := range known {
		if s, ok := latest[chosen]; ok {
			survivors[spelling] = s
		}
	}
	return survivors, err
}
