//go:build old

// For the releases under github.com/Shopify, which are tested without groups and transactions.
package main

import (
	"errors"

	. "driver/protocol"
	"github.com/IBM/sarama"
)

var supports = []string{}

type membership struct{}

func (c *client) configure(k *sarama.Config)       { k.Version = sarama.V2_1_0_0 }
func (c *client) isFatal() bool                    { return false }
func (c *client) leave()                           {}
func (c *client) coordinate(Request, Object) error { return errors.ErrUnsupported }
