package client

import "context"

// SearchResult lists matches, best first.
type SearchResult struct {
	Results []SearchHit `json:"results"`
	More    bool        `json:"more"` // the list is truncated
}

// SearchHit is an object that matches a search.
type SearchHit struct {
	Type         string  `json:"type"`
	UUID         string  `json:"sodar_uuid"`
	Title        string  `json:"title"`
	Description  string  `json:"description"`
	Project      *string `json:"project"`
	ProjectTitle *string `json:"project_title"`
}

// Search finds objects that contain all words. A word such as type:container restricts the type.
func (c *Client) Search(ctx context.Context, query string) (SearchResult, error) {
	return call[SearchResult](ctx, c, get("/project/api/search").param("q", query))
}
