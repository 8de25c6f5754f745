// Package snippets lists the packages that a Go snippet can import without a project of its own.
package snippets

import (
	_ "github.com/nats-io/nats.go"
	_ "github.com/nats-io/nats.go/jetstream"
	_ "github.com/nats-io/nats.go/micro"
	_ "golang.org/x/exp/slices"
)
