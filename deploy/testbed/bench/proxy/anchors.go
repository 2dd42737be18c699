package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// The anchors' configuration: plain reverse proxies, as their manuals write them, with connections to the backend kept
// alive, two threads as there are for Go's programs on two cores, and nothing written to disk.

// nginxHead is what both configurations of nginx have.
const (
	nginxHead = `
daemon off;
user root;
pid %[1]s.pid;
error_log %[1]s.log;
worker_processes 2;
worker_rlimit_nofile 16384;
events { worker_connections 8192; }
http {
	access_log off;
	client_body_temp_path %[1]s-body;
	proxy_temp_path %[1]s-temp;
	fastcgi_temp_path %[1]s-fastcgi;
	uwsgi_temp_path %[1]s-uwsgi;
	scgi_temp_path %[1]s-scgi;
	keepalive_requests 1000000;
	client_max_body_size 0;
	map $http_upgrade $connection_upgrade { default upgrade; '' ''; }
	proxy_http_version 1.1;
	proxy_set_header Host $host;
	proxy_set_header X-Forwarded-For $remote_addr;
	proxy_set_header Upgrade $http_upgrade;
	proxy_set_header Connection $connection_upgrade;
	proxy_max_temp_file_size 0;
	proxy_request_buffering off;
	proxy_read_timeout 1h;
	upstream app { server %[3]s; keepalive 256; keepalive_requests 1000000; }
`
	nginxConf = nginxHead + `
	server { listen %[2]s; location / { proxy_pass http://app; } }
}
`
	// The stream limit is Kiosc's. Caddy's cannot be set, and no workload reaches either.
	nginxHTTP2Conf = nginxHead + `
	server {
		listen %[2]s ssl http2;
		http2_max_concurrent_streams 100;
		ssl_protocols TLSv1.3;
		ssl_conf_command Ciphersuites ` + cipher + `;
		ssl_certificate %[4]s;
		ssl_certificate_key %[5]s;
		location / { proxy_pass http://app; }
	}
}
`
)

const haproxyConf = `
global
	nbthread 2
	maxconn 8192
	stats socket %[1]s.sock
defaults
	mode http
	maxconn 8192
	timeout connect 5s
	timeout client 1h
	timeout server 1h
	timeout tunnel 1h
	option forwardfor
frontend web
	bind %[2]s
	default_backend app
backend app
	http-reuse always
	server app %[3]s
`

const (
	caddyHead = `
{
	admin off
	auto_https off
	default_bind 127.0.0.1
	servers {
		protocols h1 h2
	}
}
`
	caddyApp = `
	reverse_proxy %[3]s {
		transport http {
			keepalive_idle_conns_per_host 1024
		}
	}
}
`
	caddyConf      = caddyHead + "http://%[2]s {" + caddyApp
	caddyHTTP2Conf = caddyHead + "https://%[2]s {\n\ttls %[4]s %[5]s" + caddyApp
)

// anchor is a proxy that Kiosc is compared with.
type anchor struct {
	name      string
	conf      string   // formats the path of its files, its address and the backend's
	http2Conf string   // also formats the certificate and key files; empty if it is not measured with HTTP/2
	args      []string // before the configuration's file
}

var anchors = []anchor{
	{"nginx", nginxConf, nginxHTTP2Conf, []string{"nginx", "-c"}},
	{"haproxy", haproxyConf, "", []string{"haproxy", "-W", "-f"}},
	{"caddy", caddyConf, caddyHTTP2Conf, []string{"caddy", "run", "--adapter", "caddyfile", "--config"}},
}

// start starts the anchor before a backend and returns when it listens. It serves HTTP/2 unless cert is nil.
func (a anchor) start(ctx context.Context, dir, backend string, cert *certificate) (*target, error) {
	addr, err := freeAddr()
	if err != nil {
		return nil, err
	}
	files := filepath.Join(dir, a.name)
	conf := fmt.Sprintf(a.conf, files, addr, backend)
	if cert != nil {
		conf = fmt.Sprintf(a.http2Conf, files, addr, backend, cert.certFile, cert.keyFile)
	}
	if err := os.WriteFile(files+".conf", []byte(conf), 0o600); err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, a.args[0], append(a.args[1:], files+".conf")...)
	cmd.Env = append(os.Environ(), "HOME="+dir, "XDG_CONFIG_HOME="+dir, "XDG_DATA_HOME="+dir)
	p, err := start(a.name, cmd, dir)
	if err != nil {
		return nil, err
	}
	return &target{name: a.name, addr: addr, processes: []*process{p}, tls: cert}, p.waitFor(ctx, listens(addr))
}
