package site_test

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	smallSite, largeSite = 200, 10_000
	folderSize           = 1000
	// Requests alternate between the sites, so that garbage collection and periodic tasks affect both alike. Each page
	// gets at least minPairs, and minTime of CPU.
	minPairs = 5
	minTime  = 500 * time.Millisecond
)

type page struct{ name, path string }

var (
	project, category, container = idOf("project", 0), idOf("category", 0), idOf("container", 0)

	// sharedPages are measured for the member and for the administrator.
	sharedPages = []page{
		{"home", "/"},
		{"apps", "/apps/"},
		{"short-url", "/apps/app-1"},
		{"short-url-id", "/apps/app-0-" + container[:8]},
		{"search", "/search/?q=study"},
		{"containers", "/containerlist/"},
		{"category", "/project/" + category},
		{"project", "/project/" + project},
		{"project-form", "/project/update/" + project},
		{"members", "/project/members/" + project},
		{"project-picker", "/containers/create/"},
		{"container-form", "/containers/create/" + project},
		{"container", "/containers/detail/" + container},
		{"project-apps", "/containers/" + project},
		{"revisions", "/containers/history/" + container},
		{"statistics", "/containers/statistics/" + container},
		{"move-form", "/containers/move/" + idOf("container", 1)},
		{"timeline", "/timeline/" + project},
		{"notifications", "/notices/"},
		{"volumes", "/volumes/"},
		{"templates", "/containertemplates/project/" + project},
		{"token-form", "/tokens/create"},
		{"folder", "/files/" + project},
		{"api-projects", "/project/api/list?page=1"},
		{"api-containers", "/containers/api/list?page=1"},
		{"api-apps", "/containers/api/apps?page=1"},
		{"api-users", "/project/api/users/list?page=1"},
		{"api-volumes", "/volumes/api/list?page=1"},
		{"api-roles", "/project/api/roles/list/" + project + "?page=1"},
		{"api-invites", "/project/api/invites/list/" + project + "?page=1"},
		{"api-timeline", "/timeline/api/list/" + project + "?page=1"},
		{"api-files", "/files/api/file/list-create/" + project + "?page=1"},
		{"api-folders", "/files/api/folder/list-create/" + project + "?page=1"},
		{"api-revisions", "/containers/api/history/" + container + "?page=1"},
		{"api-instances", "/containers/api/instances/" + container + "?page=1"},
		{"api-versions", "/containers/api/versions/project/" + project + "?page=1"},
	}
	memberPages = []page{
		{"api-all-projects", "/project/api/list"},
		{"api-all-containers", "/containers/api/list"},
	}
	adminPages = []page{
		{"new-project-form", "/project/create"},
		{"overview", "/kioscadmin/overview"},
		{"all-containers", "/kioscadmin/overview/containers"},
		{"users", "/kioscadmin/overview/users"},
		{"users-filtered", "/kioscadmin/overview/users?find=user0001"},
		{"user", "/kioscadmin/users/detail/" + idOf("member", 0)},
		{"quotas", "/kioscadmin/overview/quotas"},
		{"all-volumes", "/kioscadmin/overview/volumes"},
		{"site-timeline", "/timeline/site"},
		{"sorted-containers", "/kioscadmin/overview/containers?sort=title"},
	}
)

// BenchmarkPages reports the CPU time of each request on a small and on a large site, and their ratio:
//
//	go test ./deploy/testbed/bench/site -run '^$' -bench Pages -benchtime 1x
func BenchmarkPages(b *testing.B) {
	small, large := newSite(b, smallSite), newSite(b, largeSite)
	small.addFiles(folderSize)
	large.addFiles(folderSize)
	measure := func(who string, as func(*site) login, pages []page) {
		for _, p := range pages {
			b.Run(who+"/"+p.name, func(b *testing.B) {
				small.cost(b, as(small), p.path) // fills the caches
				first, size := large.cost(b, as(large), p.path)
				var onSmall, onLarge, pairs float64
				for ; pairs < minPairs || onSmall+onLarge < float64(minTime.Milliseconds()); pairs++ {
					cost, _ := small.cost(b, as(small), p.path)
					onSmall += cost
					cost, _ = large.cost(b, as(large), p.path)
					onLarge += cost
				}
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(onSmall/pairs, "ms@200")
				b.ReportMetric(onLarge/pairs, "ms@10000")
				b.ReportMetric(onLarge/onSmall, "ratio")
				b.ReportMetric(first, "ms-first@10000")
				b.ReportMetric(float64(size)/1000, "kB@10000")
			})
		}
	}
	measure("member", func(s *site) login { return s.member }, slices.Concat(sharedPages, memberPages))
	measure("admin", func(s *site) login { return s.admin }, slices.Concat(sharedPages, adminPages))
}

// cost returns the CPU time of a request in milliseconds, and the size of its response.
func (s *site) cost(b *testing.B, as login, path string) (ms float64, size int64) {
	start := cpuTime()
	status, size, err := s.request(as, path)
	used := cpuTime() - start
	require.NoError(b, err)
	require.Less(b, status, http.StatusBadRequest, path)
	return used.Seconds() * 1000, size
}
