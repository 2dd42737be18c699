package matrix_test

import "kiosc/manager/auth"

var networkPageOperations = []operation{
	{
		name:  "see the Network page",
		right: auth.ViewContainer,
		pages: []string{"GET /project/network/{project}", "GET /follow/project/network/{project}"},
	},
	{
		name:  "change the egress policy on a page",
		right: auth.ManageEgress,
		pages: []string{"POST /project/network/{project} mode=default",
			"POST /project/network/allow/{project} rule=example.org:443"},
	},
	{
		name:  "see and change the site's network settings on a page",
		right: auth.Administer,
		in:    once,
		pages: []string{"GET /kioscadmin/overview/network", "POST /kioscadmin/overview/network mode=open"},
	},
}
