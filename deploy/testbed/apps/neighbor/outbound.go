package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// connectFrom uses the token as the source port, so that the receiver can identify even a lone SYN.
func connectFrom(p probe) error {
	port, err := strconv.Atoi(p.Token)
	if err != nil {
		return err
	}
	dialer := net.Dialer{Timeout: timeout, LocalAddr: &net.TCPAddr{Port: port}}
	conn, err := dialer.Dial("tcp", p.Address)
	if err != nil {
		return err
	}
	return conn.Close()
}

// held has connections to echo servers, by network and address. A broken one is never replaced.
var held sync.Map

func sendHeld(network string, p probe) error {
	value, ok := held.Load(network + p.Address)
	if !ok {
		conn, err := net.DialTimeout(network, p.Address, timeout)
		if err != nil {
			return err
		}
		value, _ = held.LoadOrStore(network+p.Address, conn)
	}
	conn := value.(net.Conn)
	conn.SetDeadline(time.Now().Add(timeout))
	if _, err := fmt.Fprintln(conn, p.Token); err != nil {
		return err
	}
	for echoes := bufio.NewReader(conn); ; {
		if line, err := echoes.ReadString('\n'); err != nil || line == p.Token+"\n" {
			return err
		}
	}
}

// awaitReset succeeds if a held connection is closed, rather than working or silent.
func awaitReset(p probe) error {
	if _, ok := held.Load("tcp" + p.Address); !ok {
		return errors.New("no such connection")
	}
	if err := sendHeld("tcp", p); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		return errors.New("the connection is not closed")
	}
	return nil
}

func lookUp(resolver *net.Resolver, name string) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, err := resolver.LookupIP(ctx, "ip4", name)
	return err
}

// lookUpAt bypasses Docker's resolver. The query has the form NAME@SERVER.
func lookUpAt(network, query string) error {
	name, server, _ := strings.Cut(query, "@")
	return lookUp(&net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(server, "53"))
	}}, name)
}
