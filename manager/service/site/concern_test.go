package site_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/manager/service/site"
)

func TestConcerns_OfOneCauseHaveOneKey(t *testing.T) {
	found := func(health string, warnings ...msg.Text) (keys, texts []string) {
		for _, c := range site.Concerns(site.ClusterStatus{Nodes: []site.NodeStatus{
			{ID: "n1", Name: "m1", Role: "manager", Health: health, Warnings: warnings},
			{ID: "n2", Name: "d1", Role: "agent", Health: "ready"},
		}}, []site.TaskStatus{{Name: "sync"}, {Name: "check", Last: &site.TaskRun{Summary: "done"}}}) {
			keys, texts = append(keys, c.Key), append(texts, c.Text.String())
		}
		return keys, texts
	}
	before, texts := found("ready", "The disk with /srv is nearly full: 900 MiB of 10 GiB are free. Make room.",
		"The certificate of the web port expires on 2026-01-02. Replace it.")
	require.Equal(t, "Manager m1: The disk with /srv is nearly full: 900 MiB of 10 GiB are free. Make room.",
		texts[0])
	after, _ := found("ready", "The disk with /srv is nearly full: 1.1 GiB of 10 GiB are free. Make room.",
		"The certificate of the web port expires on 2027-01-02. Replace it.", "Something else.")
	require.Len(t, before, 2)
	require.Equal(t, before, after[:2])
	require.Len(t, after, 3)
	require.NotContains(t, before, after[2])

	_, texts = found("down", "The disk with /srv is nearly full.")
	require.Equal(t, []string{"The manager m1 is down."}, texts)
	none, _ := found("ready")
	require.Empty(t, none)
}
