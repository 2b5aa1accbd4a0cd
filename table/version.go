package table

import (
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/tables"
	"github.com/weirstream/weir/stream"
)

// Version is for tables that are too large to compute again at each deployment. Without it, a restore by
// another executable computes every derived table again from the stored source rows. So does a restore with other
// values of the flags of runner.Flags, or with another command line of a program that embeds the job. With Version,
// a restore does so only if n differs from the version in the snapshot, or if the snapshot has none.
//
// The version covers the functions of its call and of everything that is derived from the call's table,
// including each Map and Filter that leads to one of these calls. Change n whenever such a function changes its
// results, also through a flag. Otherwise the new function applies only to the rows that change afterwards. A table with several
// versions among its inputs is computed again if any of them changes.
//
// A new version also computes the tables that a restore would keep because their stored rows are not whole.
//
// Every function of this package that takes options accepts Version.
func Version(n int) stream.Option {
	return options().Wrap(declare.Option{Name: tables.VersionOption, Owners: "the functions of package table", Value: n}).(stream.Option)
}
