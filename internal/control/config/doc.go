// Package config defines the options of a job, under Flink's key names, and computes
// their effective values. The help texts and the tables in docs/reference/configuration.md are
// generated from [Options].
//
// Values come from layers. In increasing order of precedence, they are defaults, a file,
// the environment, code and flags. Each value records its [Origin]. A [Set] does not
// enforce the precedence: a later call overrides an earlier call. Use it in this order:
//
//  1. [New] fills in the defaults.
//  2. [Set.ReadFile], [Set.Environ] and [Set.Apply] add the layers, lowest first.
//  3. [Set.Resolve] computes the values that depend on several options.
//  4. [Set.SetDefault] adds defaults that are known only at startup.
//  5. [Get], [Set.Values], [Set.Kafka], [Set.Postgres] and [Set.Warnings] read the result.
//
// Values are validated when they are applied. A secret is replaced by a placeholder in
// [Value] and in errors; only [Get], [Set.Kafka] and [Set.Postgres] expose it.
package config
