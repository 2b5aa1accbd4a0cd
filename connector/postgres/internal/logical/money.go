package logical

import (
	"bytes"
	"context"
	"reflect"
	"slices"
	"unsafe"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
)

const moneyOID = 790

// lookUpMoneyScale completes the columns of the type money, whose decimal places depend on lc_monetary.
func lookUpMoneyScale(ctx context.Context, conn *client.Connection, t *catalog.Table) error {
	for i := range t.Columns {
		typ := &t.Columns[i].Type
		if typ.Element != nil {
			typ = typ.Element
		}
		if typ.OID == moneyOID {
			if err := conn.QueryRow(ctx, `SELECT scale(1::money::numeric)`).Scan(&typ.MoneyScale); err != nil {
				return err
			}
		}
	}
	return nil
}

// money is nullable for the type money. A field that accepts the server's text, such as "-$1,234.50", gets
// that text. Any other field gets the amount as if the column were numeric.
func (c parsers) money(t reflect.Type, scale int) parseFunc {
	asText, asNumber := c.nullable(t, catalog.Type{}), c.nullable(t, catalog.Type{OID: pgtype.NumericOID})
	if asNumber == nil {
		return asText
	}
	var amount []byte
	return func(text []byte, p unsafe.Pointer) error {
		if text == nil {
			return asNumber(nil, p)
		}
		if asText != nil {
			if asText(text, p) == nil {
				return nil
			}
			reflect.NewAt(t, p).Elem().SetZero()
		}
		amount = appendAmount(amount[:0], text, scale)
		return asNumber(amount, p)
	}
}

// appendAmount appends the text of a money value as a decimal number. In every locale the text has all
// decimal places, and a minus sign or parentheses if it is negative.
func appendAmount(dst, text []byte, scale int) []byte {
	if bytes.ContainsAny(text, "-(\u2212") {
		dst = append(dst, '-')
	}
	first := len(dst)
	for _, c := range text {
		if c >= '0' && c <= '9' {
			dst = append(dst, c)
		}
	}
	if scale > 0 && len(dst)-first > scale {
		dst = slices.Insert(dst, len(dst)-scale, '.')
	}
	return dst
}
