package main

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

// group describes a set of keys that behave alike. The constant usage explains the fields.
type group struct {
	flag string // the value of --keys that the group was parsed from

	count, namespaces int
	namespace         string
	priority          controller.Priority
	takes, every      time.Duration

	failing                          bool
	outage, failureTakes, retryAfter time.Duration
}

// parseGroup parses the value of one --keys.
func parseGroup(value string) (group, error) {
	g := group{flag: value, takes: 5 * time.Millisecond, namespace: "default", namespaces: 1}
	for field := range strings.SplitSeq(value, ",") {
		if err := g.set(field); err != nil {
			return g, fmt.Errorf("%q: %w", field, err)
		}
	}
	switch fails := g.failing || g.outage > 0; {
	case g.count == 0:
		return g, errors.New("want count=N")
	case g.outage > 0 && g.outage < time.Second:
		return g, errors.New("want an outage of at least 1s")
	case g.failing && g.outage > 0:
		return g, errors.New("failing and outage cannot be combined: use failing for a permanent failure, or outage for a temporary one")
	case g.failing && g.every > 0:
		return g, errors.New(`"every" applies only after a successful reconcile: remove "every", or replace "failing" with "outage"`)
	case !fails && (g.failureTakes > 0 || g.retryAfter > 0):
		return g, errors.New("failure-takes and retry-after apply only to failures: add failing or outage")
	}
	if g.failureTakes == 0 {
		g.failureTakes = g.takes
	}
	return g, nil
}

// set parses one field of --keys.
func (g *group) set(field string) (err error) {
	switch name, value, hasValue := strings.Cut(field, "="); name {
	case "count":
		g.count, err = parseCount(value)
	case "takes":
		g.takes, err = parseDuration(value)
	case "namespace":
		g.namespace = value
	case "namespaces":
		g.namespaces, err = parseCount(value)
	case "priority":
		g.priority, err = parsePriority(value)
	case "every":
		g.every, err = parseDuration(value)
	case "failing":
		if hasValue {
			return errors.New(`"failing" takes no value`)
		}
		g.failing = true
	case "outage":
		g.outage, err = parseDuration(value)
	case "failure-takes":
		g.failureTakes, err = parseDuration(value)
	case "retry-after":
		g.retryAfter, err = parseDuration(value)
	default:
		return errors.New("want one of count, takes, namespace, namespaces, priority, every, failing, outage, failure-takes, retry-after")
	}
	return err
}

func parseCount(value string) (int, error) {
	n, err := strconv.Atoi(value)
	if err != nil || n < 1 || n > maxKeys {
		return 0, fmt.Errorf("want a number from 1 to %d", maxKeys)
	}
	return n, nil
}

func parseDuration(value string) (time.Duration, error) {
	d, err := time.ParseDuration(value)
	if err != nil || d < minTakes {
		return 0, fmt.Errorf("want a duration of at least %s, with a unit, such as 30s", minTakes)
	}
	return d, nil
}

func parsePriority(value string) (controller.Priority, error) {
	for _, p := range []controller.Priority{controller.PriorityLow, controller.PriorityNormal, controller.PriorityHigh} {
		if strings.EqualFold(value, p.String()) {
			return p, nil
		}
	}
	return 0, errors.New("want low, normal or high")
}
