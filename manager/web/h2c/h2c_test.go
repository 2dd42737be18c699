package h2c_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/web/h2c"
)

// server speaks nothing but HTTP/2 without TLS, unless speaks says otherwise.
func server(t *testing.T, speaks func(*http.Protocols), handle http.HandlerFunc) (client *http.Client) {
	s := httptest.NewUnstartedServer(handle)
	s.Config.Protocols = new(http.Protocols)
	speaks(s.Config.Protocols)
	s.Start()
	t.Cleanup(s.Close)
	return &http.Client{Transport: &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.Listener.Addr().String())
			if err != nil {
				return nil, err
			}
			return h2c.Over(conn), nil
		}}}
}

func http2(p *http.Protocols) { p.SetUnencryptedHTTP2(true) }

func TestOver(t *testing.T) {
	client := server(t, http2, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Seen", fmt.Sprint(r.Proto, " ", r.Host, " ", r.URL, " ", r.Header.Get("X-Forwarded-User"), " ",
			r.Header.Get("X-Forwarded-Proto")))
		w.WriteHeader(http.StatusAccepted)
		io.Copy(w, r.Body)
	})
	body := bytes.Repeat([]byte("0123456789abcdef"), 1<<16)
	for range 2 {
		request, err := http.NewRequest(http.MethodPost, "http://kiosc.example/a%2Fb?c=d", bytes.NewReader(body))
		require.NoError(t, err)
		request.Header.Set("X-Forwarded-User", "ana")
		request.Header.Set("X-Forwarded-Proto", "https")
		response, err := client.Do(request)
		require.NoError(t, err)
		got, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		response.Body.Close()
		require.Equal(t, http.StatusAccepted, response.StatusCode)
		require.Equal(t, "HTTP/2.0 kiosc.example /a%2Fb?c=d ana https", response.Header.Get("Seen"))
		require.True(t, bytes.Equal(body, got))
	}
}

func TestOver_WhatComesSlowlyArrivesAtOnce(t *testing.T) {
	read := make(chan struct{})
	client := server(t, http2, func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, "first")
		http.NewResponseController(w).Flush()
		<-read
		panic(http.ErrAbortHandler)
	})
	response, err := client.Get("http://app/")
	require.NoError(t, err)
	defer response.Body.Close()
	first := make([]byte, 5)
	_, err = io.ReadFull(response.Body, first)
	require.NoError(t, err)
	require.Equal(t, "first", string(first))
	close(read)
	_, err = io.ReadAll(response.Body)
	require.Error(t, err, "an answer that is broken off doesn't look complete")
}

func TestOver_VisitorLeaves(t *testing.T) {
	left := make(chan struct{})
	client := server(t, http2, func(w http.ResponseWriter, r *http.Request) {
		http.NewResponseController(w).Flush()
		<-r.Context().Done()
		close(left)
	})
	response, err := client.Get("http://app/")
	require.NoError(t, err)
	response.Body.Close()
	<-left
}

func TestOver_Refusals(t *testing.T) {
	old := server(t, func(p *http.Protocols) { p.SetHTTP1(true) }, func(http.ResponseWriter, *http.Request) {})
	_, err := old.Get("http://app/")
	require.ErrorIs(t, err, io.EOF, "a server that doesn't speak HTTP/2")

	client := server(t, http2, func(http.ResponseWriter, *http.Request) {})
	request, err := http.NewRequest(http.MethodGet, "http://app/", strings.NewReader(""))
	require.NoError(t, err)
	request.Header.Set("Connection", "Upgrade")
	request.Header.Set("Upgrade", "websocket")
	response, err := client.Do(request)
	require.NoError(t, err)
	response.Body.Close()
	require.Equal(t, http.StatusBadGateway, response.StatusCode)
}
