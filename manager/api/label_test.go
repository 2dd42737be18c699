package api_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLabelsChooseFromLists(t *testing.T) {
	s := newSite(t)
	title := func(i int) string { return fmt.Sprintf("App %03d", i) }
	for i := range 102 {
		s.create(fmt.Sprintf(`{"title":%q,"repository":"nginx","labels":{"team":"genomics","n":"%d"}}`, title(i), i))
	}
	s.create(`{"title":"Other","repository":"nginx","labels":{"team":"imaging"}}`)
	s.Container("Plain")

	var page struct {
		Count   int
		Next    *string
		Results []struct {
			Title  string
			Labels map[string]string
		}
	}
	list := "/containers/api/" + s.Project
	for query, count := range map[string]int{"": 104, "?label=team": 103, "?label=team%3Dgenomics": 102,
		"?label=team=genomics&label=n=7":          1,
		"?label=team=genomics&label=team=imaging": 0, "?label=genomics": 0} {
		s.as("guest").get(list+query, &page)
		require.Equal(t, count, page.Count, query)
	}
	s.as("guest").get(list+"?label=team=genomics", &page)
	next, err := url.Parse(*page.Next)
	require.NoError(t, err)
	s.as("guest").get(next.RequestURI(), &page)
	require.Len(t, page.Results, 2, "the next page is one of the same choice")
	require.Equal(t, map[string]string{"team": "genomics", "n": "0"}, page.Results[1].Labels)

	var templates []struct{ Title string }
	for _, team := range []string{"genomics", "imaging"} {
		s.as("owner").do(201, "POST", "/containertemplates/api/project/create/"+s.Project, `{"title":"`+team+
			`","labels":{"team":"`+team+`"}}`, nil)
	}
	s.as("guest").get("/containertemplates/api/project/"+s.Project+"?label=team=imaging", &templates)
	require.Len(t, templates, 1)
	require.Equal(t, "imaging", templates[0].Title)
}

func TestLabelsThatAreRefused(t *testing.T) {
	s := newSite(t)
	for labels, wrong := range map[string]string{
		`["team=genomics"]`: "Expected an object of strings.",
		`{"n":1}`:           "Expected an object of strings.",
		`null`:              "This field may not be null.",
		`{"my team":"x"}`: "A label name can contain only letters, digits, dots, hyphens and underscores, up to " +
			"256 characters: my team",
	} {
		got := s.as("owner").send("POST", "/containers/api/create/"+s.Project,
			`{"title":"App","repository":"nginx","labels":`+labels+`}`)
		require.Equal(t, 400, got.status, labels)
		require.JSONEq(t, `{"labels":["`+wrong+`"]}`, got.body)
	}
	m := s.create(`{"title":"App","repository":"nginx","labels":{"a":" 1 "}}`)
	require.Contains(t, s.as("owner").send("PATCH", "/containers/api/update/"+m.UUID, `{"tag":"2"}`).body,
		`"labels":{"a":"1"}`)
	require.True(t, strings.Contains(s.as("owner").send("PATCH", "/containers/api/update/"+m.UUID,
		`{"labels":{}}`).body, `"labels":{}`))
}
