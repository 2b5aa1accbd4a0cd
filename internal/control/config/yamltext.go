package config

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/goccy/go-yaml/token"
)

// The limits of a configuration file. The parser stores the whole path of every node, so
// its memory grows with the product of the last two.
const (
	maxFile   = 256 << 10 // bytes
	maxDepth  = 32
	maxKey    = 512 // bytes of a key, including the keys that it is nested in
	maxTokens = 20_000
)

// decodeText returns the content of a file as UTF-8 without a byte order mark, with LF at
// the ends of lines.
func decodeText(data []byte) (string, error) {
	var text string
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe")):
		text = decodeUTF16(data[2:], binary.LittleEndian)
	case bytes.HasPrefix(data, []byte("\xfe\xff")):
		text = decodeUTF16(data[2:], binary.BigEndian)
	default:
		text = strings.TrimPrefix(string(data), "\ufeff")
	}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	number := 0
	for line := range strings.Lines(text) {
		// Old files have comments in other encodings, which do no harm.
		content, _, _ := strings.Cut(line, "#")
		number++
		if !utf8.ValidString(content) || strings.ContainsRune(content, 0) {
			return "", fmt.Errorf("line %d is not UTF-8 text; save the file as UTF-8", number)
		}
	}
	return text, nil
}

func decodeUTF16(data []byte, order binary.ByteOrder) string {
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	return string(utf16.Decode(units))
}

// onlyDocument returns the first non-empty document of a YAML text, padded so that its line numbers
// stay the same. secondAt is the line of a second non-empty document, or 0. This step is needed
// because the parser drops everything after an empty document.
func onlyDocument(text string) (document string, secondAt int) {
	var out strings.Builder
	begun, ended, number := false, false, 0
	for line := range strings.Lines(text) {
		number++
		if isMarker(line) {
			line, ended = "   "+line[3:], begun
		}
		content := strings.TrimSpace(line)
		empty := content == "" || content[0] == '#' || line[0] == '%' && (!begun || ended)
		switch {
		case ended && !empty:
			return out.String(), number
		case ended, empty && !begun:
			out.WriteByte('\n')
		default:
			begun = true
			out.WriteString(line)
		}
	}
	return out.String(), 0
}

// isMarker reports whether a line begins with the start or the end of a document.
func isMarker(line string) bool {
	return (strings.HasPrefix(line, "---") || strings.HasPrefix(line, "...")) &&
		(len(line) == 3 || strings.ContainsRune(" \t\n", rune(line[3])))
}

// level is a key, a list or a pair of brackets that the current token is inside.
type level struct {
	// column is where a key or a list item begins, 0 for a bracket.
	column int
	// path is the total length of the keys down to this level.
	path int
}

// nesting follows the structure of a text without parsing it.
type nesting struct {
	levels   []level
	brackets int
}

func (n *nesting) push(column, key int) {
	if len(n.levels) > 0 {
		key += n.levels[len(n.levels)-1].path
	}
	n.levels = append(n.levels, level{column, key})
}

// enter begins a key or a list item, which ends its siblings.
func (n *nesting) enter(column, key int) {
	if n.brackets > 0 {
		column = 1 // Indentation has no meaning here.
	}
	for len(n.levels) > 0 && n.levels[len(n.levels)-1].column >= max(column, 1) {
		n.levels = n.levels[:len(n.levels)-1]
	}
	n.push(max(column, 1), key)
}

func (n *nesting) closeBracket() {
	for open := n.brackets; open > 0 && n.brackets == open; n.levels = n.levels[:len(n.levels)-1] {
		if n.levels[len(n.levels)-1].column == 0 {
			n.brackets--
		}
	}
}

// checkSize rejects input for which the parser would need too much memory.
func checkSize(tokens token.Tokens) error {
	if len(tokens) > maxTokens {
		return errors.New("it has too many entries for a configuration file")
	}
	var n nesting
	for _, t := range tokens {
		switch t.Type {
		case token.SequenceStartType, token.MappingStartType:
			n.push(0, 0)
			n.brackets++
		case token.SequenceEndType, token.MappingEndType:
			n.closeBracket()
		case token.SequenceEntryType, token.MappingKeyType:
			n.enter(t.Position.Column+1, 0) // A list may have the indentation of its key.
		case token.MappingValueType:
			if t.Prev != nil {
				n.enter(t.Prev.Position.Column, len(t.Prev.Value))
			}
		default:
			continue
		}
		if len(n.levels) > maxDepth {
			return fmt.Errorf("line %d is nested more than %d levels deep", t.Position.Line, maxDepth)
		}
		if len(n.levels) > 0 && n.levels[len(n.levels)-1].path > maxKey {
			return fmt.Errorf("line %d has a key of more than %d bytes", t.Position.Line, maxKey)
		}
	}
	return nil
}
