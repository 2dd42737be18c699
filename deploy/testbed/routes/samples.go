package routes

import (
	"cmp"

	"kiosc/cluster/state"
)

// Sample completes the valid requests of some routes. If several samples match a route, the later one takes precedence.
type Sample struct {
	routes string // regular expression for "METHOD /path"
	// fields are name=value pairs joined by &. The prefix : marks a path parameter, and ? a query parameter. {name} is
	// a fixture. A path parameter defaults to the fixture of its name.
	fields string
	// needs are fixtures that the request does not mention.
	needs string
	// form is the page with the route's form, if that is not at the route's own URL.
	form string
	// undo is a REST request that reverts an effect on the whole site.
	undo      string
	as        Caller
	unsafeGET bool

	// Refusal matches part of the expected response, if the test site lacks something that the route needs.
	Refusal string
	// Level is the feature level that the request needs, if release 0.9.0 does not have it.
	Level state.FeatureLevel
	// FollowUp marks routes that have no valid request below Level, because their fixture needs it too.
	FollowUp bool
	// Unreleased marks routes that the latest release does not have.
	Unreleased bool
	// Target marks routes that need the site mode TARGET, and Cluster those that need three managers.
	Target, Cluster bool
}

func (s *Sample) merge(later Sample) {
	s.fields += "&" + later.fields
	s.needs += later.needs
	s.FollowUp = s.FollowUp || later.FollowUp
	s.form, s.undo, s.as = cmp.Or(later.form, s.form), cmp.Or(later.undo, s.undo), cmp.Or(later.as, s.as)
	s.Refusal, s.Level = cmp.Or(later.Refusal, s.Refusal), max(later.Level, s.Level)
	s.unsafeGET, s.Unreleased = s.unsafeGET || later.unsafeGET, s.Unreleased || later.Unreleased
	s.Target, s.Cluster = s.Target || later.Target, s.Cluster || later.Cluster
}

// required are the values of required fields by name. Other required fields get {unique}.
var required = map[string]string{
	"repository": "localhost/app",
	"email":      "{unique}@example.org",
	"role":       "project guest",
	"user":       "{user}",
	"project":    "{project}",
	"url":        "{upstreamURL}",
	"type":       "PROJECT",
	"days":       "1",
}

const (
	write      = `^(POST|PUT|PATCH) .*`
	adminAPI   = "/kioscadmin/api/"
	logFilters = "?text=&?level=&?source=&?at=&?log_lines="
)

var samples = []Sample{
	// Accounts
	{routes: `^POST /(account/|logout/|tokens/|api/auth/logout)`, as: User},
	{routes: `/(tokens/api|api/auth)/login`, as: Password},
	{routes: ` /(login|link|social|project/invites/new)/`, as: Anonymous},
	{routes: `GET /login/`, fields: "?next=/&?account=&?logout="},
	{routes: `POST /login/$`, fields: "username={login}&password=" + password},
	{routes: `POST /login/kept`, fields: "kept=", as: User},
	{routes: `/social/login/`, fields: "?next=/&?there=1"},
	{routes: `/social/complete/`, fields: "?state=a&?code=a&?iss=&?error=&?error_description=", Refusal: "login"},
	{routes: `/social/logout/`, fields: "logout_token=a", Refusal: "logout token"},
	{routes: `GET /account/.action`, fields: ":action=password"},
	{routes: `POST /account/[a-z-]+$`, form: "/account/"},
	{routes: `POST /account/language`, fields: "language=de", Level: 5},
	{routes: `POST /account/email`, fields: "email={unique}@example.org&code=", Level: 7, Unreleased: true},
	{routes: `POST /account/password`,
		fields: "old_password=" + password + "&new_password=another password&repeat_password=another password"},
	{routes: ` /(account/api/|tokens/(approve|api/(list|create|delete))|project/api/invites/accept)`, as: User},
	{routes: `PUT /account/api/language`, fields: "language=de", Level: 5},
	{routes: `/account/api/password`, fields: "old_password=" + password + "&new_password=another password"},
	{routes: `/account/api/sessions/`, fields: ":session={sessionID}"},
	{routes: `/account/api/`, needs: "{login}"},
	{routes: `/api/invites/accept`, fields: "secret={inviteSecret}"},
	{routes: `/api/auth/device/`, as: Anonymous, Level: 6},
	{routes: `/device/poll`, fields: "device_code={deviceCode}", FollowUp: true},
	{routes: `/tokens/approve/`, fields: ":request={deviceRequest}", Level: 6, FollowUp: true},
	{routes: `POST /tokens/approve/`, fields: "decision=approve&confirmed=true"},
	{routes: `users/relink`, fields: "username={username}"},
	{routes: `users/(bind|retire)/`, fields: ":user={formerUser}", Level: 5},
	{routes: `POST .*users/bind/`, fields: "to={ldapName}&directory_id="},
	{routes: `users/bind$`, fields: "username={ldapName}", Level: 5},

	// Projects and members
	{routes: ` /project/create/.project`, fields: ":project={category}"},
	{routes: `POST /project/archive/`, fields: "archive=true"},
	{routes: `POST /project/delete/`, fields: "title={projectTitle}"},
	{routes: `POST /project/preview`, fields: "readme=Hello"},
	{routes: `POST /project/members/(create|update|delete)`, fields: "user={user}&role=project contributor",
		form: "/project/members/{project}"},
	{routes: `/project/members/(update|delete|leave|transfer)|owner-transfer`, needs: "{assignment}"},
	{routes: `POST /project/members/leave`, as: User},
	{routes: `POST /project/members/transfer`, fields: "new_owner={user}&old_owner_role=project guest"},
	{routes: `owner-transfer`, fields: "new_owner={username}&old_owner_role=project guest"},
	{routes: `roles/update`, fields: "role=project contributor"},
	{routes: `/invites/(accept|new)/`, fields: ":secret={inviteSecret}",
		form: "/project/invites/accept/{inviteSecret}"},
	{routes: `/invites/accept/`, as: User},
	{routes: `POST /access/request`, fields: "app={container}&project=&message=Hello", as: User, Level: 7,
		Unreleased: true},
	{routes: `POST /project/(api/access-requests|members)/(approve|decline)/`, needs: "{requester}", Level: 7,
		FollowUp: true, Unreleased: true},
	{routes: `POST /project/members/(approve|decline)/`, form: "/project/members/{project}", fields: "user={requester}"},
	{routes: `/project/api/settings/retrieve`, fields: "?plugin_name=projectroles&?setting_name=ip_restrict"},
	{routes: `/project/api/settings/set`,
		fields: "plugin_name=projectroles&setting_name=ip_allow_list&value=127.0.0.1"},
	{routes: write + `/project/api/egress/`, Level: 6},
	{routes: `PATCH /project/api/egress/`, fields: "egress={unique}.example.org:443"},
	{routes: `PATCH /project/api/egress/site|POST /kioscadmin/overview/network`,
		undo: `PATCH /project/api/egress/site {"egress":"open"}`},
	{routes: `/project/api/egress/.*/allow`, fields: "rule={unique}.example.org:443"},
	{routes: `GET /timeline/(site$|.project)`, fields: "?format=&?before="},
	{routes: `search`, fields: "?q=demo"},
	{routes: `/project/search/`, fields: "?s=demo"},

	// Containers and templates
	{routes: `GET /containers/api/(start|stop)/`, unsafeGET: true},
	{routes: `/containers/(api/)?(stop|restart|pause|update-image|proxy/open|picture/take)/`,
		fields: ":container={running}"},
	{routes: `/unpause/`, fields: ":container={paused}"},
	{routes: `POST /containers/(api/)?create/`, fields: "instances=per user"},
	{routes: `POST /containers/create/`, fields: "start=&fill=&picked=&template=",
		form: "/containers/create/{project}?blank=true"},
	{routes: `GET /containers/create/.project`, fields: "?blank=&?template=&?from=&?title=&?repository=&?container_port="},
	{routes: `GET /containers/update/`, fields: "?version=&?add_volumes="},
	{routes: `GET /containers/(detail|ajax/get-dynamic-details|ajax/events)/`, fields: logFilters + "&?as=&?place=&?log="},
	{routes: `/rollback/`, needs: "{update}", Level: 6},
	{routes: `/containers/(api/)?move/`, needs: "{emptyProject}", Level: 6},
	{routes: `POST /containers/(api/)?move/`, fields: "project={emptyProject}"},
	{routes: `GET /containers/rollback/`, fields: "?revision=1"},
	{routes: `POST .*/rollback/`, fields: "revision=1&current_revision=2"},
	{routes: `POST /containers/bulk`, fields: "action=start&container={container}&back=/&sure=true"},
	{routes: `/containers/api/bulk`, fields: "action=start&containers={container}"},
	{routes: `POST /containers/command`, fields: "command=run"},
	{routes: `POST /containers/variables`, fields: "environment=A=1"},
	{routes: `POST /containers/image/`, fields: "repository=localhost/app&tag=1"},
	{routes: `/figures/container/`, fields: ":id={running}"},
	{routes: `/figures/project/`, fields: ":id={project}"},
	{routes: `/figures/node/`, fields: ":id={node}"},
	{routes: `POST .*/registries/`, fields: "host=localhost"},
	{routes: `POST /containers/registries/remove`, fields: "host={host}"},
	{routes: `^(POST|DELETE) /(containers|files)/.*(images|image-blob)/`, Level: 6},
	{routes: `^(POST|DELETE) /(containers|files)/.*(images/(.project|remove)|image-blob/)`, FollowUp: true},
	{routes: `POST /containers/api/images/upload/`, fields: "blobs=" + imageBlob},
	{routes: `/image-blob/`, fields: ":digest=" + imageDigest, needs: "{imageUpload}"},
	{routes: `POST /containers/api/images/.project`, fields: "config={imageConfig}"},
	{routes: `DELETE /containers/api/images/`, fields: "?image={image}"},
	{routes: `POST /containers/images/remove/`, fields: "image={image}", form: "/containers/images/{project}"},
	{routes: `/containers/api/versions?/`, Level: 6},
	{routes: `/containers/api/versions/.container`, needs: "{publishable}"},
	{routes: `/containers/api/version/`, FollowUp: true},
	{routes: `/containers/export/`, fields: ":container={version}", Level: 6, FollowUp: true},
	{routes: `/containers/import/`, Level: 6, FollowUp: true},
	{routes: `GET /containers/import/`, fields: "?app="},
	{routes: `POST /containers/(api/versions/)?import/`, fields: "name={unique}"},
	{routes: `GET /containers/versions/`, fields: "?published="},
	{routes: `/containers/publish/`, needs: "{publishable}", fields: "?revision="},
	{routes: `GET /containers/(api/)?packages/`, fields: "?revision=1"},
	{routes: `GET /containers/(api/)?statistics/`, fields: "?from=2026-01-01&?to=2026-01-31"},
	{routes: `GET /containers/statistics/`, fields: "?format="},
	{routes: `GET /containers/api/site-statistics`, fields: "?days=7&?unused=true"},
	{routes: `GET /kioscadmin/overview/statistics`, fields: "?days=7&?unused=true&?find=&?page=1"},
	{routes: `GET /containers/(api/)?diff/`, fields: "?from=1&?to=1&?path="},
	{routes: `POST /containers/publish/`, Level: 6},
	{routes: ` /v/|/containers/(withdraw|private|(api/)?public)/`, fields: ":container={version}",
		Level: 6, FollowUp: true},
	{routes: ` /v/|/containers/(private|(api/)?public)/`, needs: "{publicAllowed}"},
	{routes: `POST /containers/private/`, form: "/containers/share/{publicVersion}"},
	{routes: `POST /v/`, fields: ":container={publicVersion}&accepted=true", as: Anonymous},
	{routes: `/bundles/`, Level: 6},
	{routes: `GET .*/bundles/`, FollowUp: true},
	{routes: `/containers/api/deploy/`, fields: "bundle={bundle}&title={unique}", Level: 6,
		FollowUp: true},
	{routes: `/files/code/|/containers/(code|deploy)/`, Level: 6},
	{routes: `/files/code/upload/`, form: "/containers/create/{project}"},
	{routes: `POST /containers/deploy/`, fields: "bundle={bundle}&title={unique}&reviewed=new&runtime=&main_file=&" +
		"name=&container=&config=&skipped=", FollowUp: true},
	{routes: `GET /containers/code/`, needs: "{code}", FollowUp: true},
	{routes: `(GET|DELETE) .*/picture/|/picture/remove/`, needs: "{picture}"},
	{routes: `/kioscadmin/(overview/)?logo`, Level: 6},
	{routes: `/apps/picture/`, fields: ":version=1"},
	{routes: `POST /containers/picture/take/`, Refusal: "instead"},
	{routes: `/containertemplates/site/.*.template`, fields: ":template={siteTemplate}"},
	{routes: `POST .*/project/copy/`, fields: "source={siteTemplate}"},
	{routes: `GET /follow/`, fields: "?seen="},
	{routes: `GET /events`, fields: "?of=/follow/"},
	{routes: `GET /containerlist/`, fields: "?find=&?sort=&?page=1"},

	// Opening apps
	{routes: `/apps/.name`, fields: ":name={appTitle}"},
	{routes: `POST /containers/watch/`, fields: "watching=true&next=/"},
	{routes: `(POST|PUT|DELETE) /containers/(api/)?watch/`, Level: 7, Unreleased: true},
	{routes: `POST /apps/favourite/`, fields: "favourite=true"},
	{routes: `/lobby/`, needs: "{parameters}", fields: "?p.t=text&?p.n=1&?next=&?anew="},
	{routes: `POST .*/lobby/`, as: Visitor},
	{routes: `/containers/(api/)?own/`, needs: "{instance}"},
	{routes: `/proxy/open/`, fields: "?next=/&?browser=AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"},
	{routes: ` /link/`, fields: ":secret={linkSecret}"},
	{routes: `POST .*/links/.*extend`, fields: "days=7", Level: 6},
	{routes: `POST /link/`, fields: "password=&accepted=true"},
	{routes: `POST /(link|v)/.*\*`, Unreleased: true},

	// Network pages
	{routes: `POST (/project/network/|/kioscadmin/overview/network)`, Level: 6},
	{routes: `POST /project/network/allow/`, fields: "rule=example.org:443&next=/"},

	// Small files
	{routes: `/files/.*.item`, fields: ":item={file}"},
	{routes: `/folder/.*.item`, fields: ":item={folder}"},
	{routes: `/files/download/`, fields: ":name=a.png"},
	{routes: `POST /files/upload/`, form: "/files/{project}"},
	{routes: `POST /files/upload/in/`, form: "/files/folder/{folder}"},

	// Volumes. The simulated host has no snapshots, and supports no transfers.
	{routes: `POST /volumes/(snapshot|restore|move|cancel|discard|delete|export)/`,
		form: "/volumes/detail/{project}/{volume}"},
	{routes: `POST /volumes/(api/)?export/`, Refusal: "too old"},
	{routes: `POST /volumes/export/`, fields: "snapshot=&conflict="},
	{routes: `POST /volumes/(api/)?import/`, fields: "replace=true", Refusal: "too old", Level: 6},
	{routes: `POST /volumes/(api/)?(snapshot|restore)/`, Refusal: "napshot"},
	{routes: `POST /volumes/(api/)?(files|download|upload)/|GET /volumes/files/`, Refusal: "too old"},
	{routes: `POST /volumes/(api/)?restore-path/`, Refusal: "napshot"},
	{routes: `POST /volumes/(api/)?(files|download|upload|restore-path)/`, Unreleased: true},
	{routes: `POST /volumes/(api/)?(upload|restore-path)/`, Level: 7},
	{routes: `POST /volumes/api/(upload|restore-path)/`, fields: "path=notes.txt"},
	{routes: `GET /volumes/files/`, fields: "?path=&?at=&?snapshot=&?offset="},
	{routes: `POST /volumes/(download|restore-path|upload)/`, form: "/volumes/detail/{project}/{volume}"},
	{routes: `POST /volumes/(download|restore-path)/`, fields: "?path=notes.txt&?at=&?snapshot="},
	{routes: `POST /volumes/restore-path/`, fields: "?beside=&?replace="},
	{routes: `POST /volumes/upload/`, fields: "?path=&?at=&replace="},
	{routes: `POST /volumes/snapshot/`, fields: "pause=", Refusal: `napshot|\?operation=`}, // which fails later
	{routes: `POST /volumes/restore/`, fields: "snapshot="},
	{routes: `POST /volumes/move/`, fields: "host="},
	{routes: `^(POST|DELETE) /volumes/(api/)?(move|delete|snapshot)/`, Level: 6},
	{routes: `GET /volumes/api/transfer/`, Refusal: "no move"},
	{routes: `DELETE /volumes/api/transfer/|POST /volumes/cancel/`, Refusal: "no transfer"},
	{routes: `/volumes/api/conflict/`, fields: ":host=simulated", Refusal: "no conflicting copy"},
	{routes: `POST /volumes/discard/`, fields: "conflict=simulated", Refusal: "no conflicting copy"},
	{routes: `POST /volumes/api/use/`, fields: ":host=simulated"},
	{routes: `POST /volumes/use/`, fields: "copy=simulated"},
	{routes: `POST /volumes/(api/)?use/`, Refusal: "already uses|no conflicting copy", Unreleased: true, Level: 7},
	{routes: `/(volumes/api|users)/erase/`, fields: ":user={formerUser}"},
	{routes: `POST .*/(volumes/api|users)/erase/`, Level: 6},
	{routes: `/volumes/api/erase/`, fields: "erase=true"},

	// Operations
	{routes: `/operations/.*\{operation`, fields: ":operation={version}", Level: 6, FollowUp: true,
		Unreleased: true}, // a version has the ID of its operation
	{routes: `POST /operations/`, Refusal: "already finished"},
	{routes: `/operations/api/list`, fields: "?kind=transfer"},
	{routes: `POST /operations/cancel/`, form: "/operations/detail/{version}"},
	{routes: `GET .*(/operations/project/|overview/operations)`, fields: "?all=true"},
	{routes: `GET .*/volumes/detail/`, fields: "?operation="},
	{routes: `/operations/api/detail/`, fields: "?wait=0"},

	// Notifications
	{routes: `POST /notices/read`, fields: "notice={notice}"},
	{routes: `/notices/api/read`, fields: "notices={notice}"},
	{routes: write + `/mails`, fields: "mails=daily"},
	{routes: write + `/(announcements?/(create|update)|dismiss)`,
		undo: "DELETE " + adminAPI + "announcements/delete/{firstAnnouncement}"},
	{routes: `POST .*/announcement/create`, fields: "message={unique}"},

	// Administration
	{routes: `/static/`, fields: ":name=missing.js", Refusal: "404"},
	{routes: `/manual/.page`, fields: ":page=apps"},
	{routes: `/manual/internals/.page`, fields: ":page=architecture"},
	{routes: `/manual/internals/decisions/`, fields: ":page=README"},
	{routes: `/manual/images/`, fields: ":name=apps.png"},
	{routes: `/manual/login`, fields: "?next=/", as: Anonymous},
	{routes: `/manual/$`, fields: "?q=backup"},
	{routes: `overview/topology`, fields: "?by=cpu"},
	{routes: `overview/nodes`, fields: "?node={node}"},
	{routes: write + `/quota/.*`, fields: "running=1000"},
	{routes: `PATCH .*/quota/site`,
		undo: `PATCH /containers/api/quota/site {"running":null,"cpus":null,"memory":null,"files":null,` +
			`"images":null,"volume_default":null,"volume_max":null,"layer_default":null,"layer_max":null,` +
			`"cpu_default":null,"memory_default":null}`},
	{routes: write + `image-allow-list`, fields: "patterns=localhost/*",
		undo: `PUT /containers/api/image-allow-list {"patterns":[]}`},
	{routes: `/data-mounts/.*.name`, fields: ":name={mount}"},
	{routes: write + `/data-mounts/(set|create)`, fields: "source=/srv/data"},
	{routes: `POST .*/data-mounts/(give|take)`, fields: "project={project}"},
	{routes: `POST .*/data-mounts/take`, needs: "{grant}"},
	{routes: `/settings/.variable`, fields: ":variable=KIOSC_SITE_NAME"},
	{routes: `POST /kioscadmin/settings/`, fields: "value={unique}"},
	{routes: `overview/settings`, fields: "?saved="},
	{routes: `POST /kioscadmin/overview/settings`, fields: "KIOSC_SITE_NAME={unique}&reset=",
		undo: "PATCH " + adminAPI + "settings/update {defaultSettings}"},
	{routes: `POST /kioscadmin/api/backup/result`, Unreleased: true, Refusal: "not requested a backup"},
	{routes: `POST /kioscadmin/backups/create`, Refusal: "no backup location"},
	{routes: `settings/update`, fields: `settings={"KIOSC_SITE_NAME":"{unique}"}`,
		undo: "PATCH " + adminAPI + "settings/update {defaultSettings}"},
	{routes: `/checks/(accept|reopen)/`, fields: ":check=mail-server"},
	{routes: `/kioscadmin/checks/`, fields: "?node="},
	{routes: `POST .*/checks/`, Level: 7, Unreleased: true},
	{routes: `POST .*/checks/accept/`, undo: "POST " + adminAPI + "checks/reopen/mail-server {}"},
	{routes: `POST .*/checks/reopen/`, Refusal: "has not been accepted"},
	{routes: `\{task`, fields: ":task=check"},
	{routes: `remove-stopped`, fields: "remove=true", needs: "{exited}"},
	{routes: `stop-all`, needs: "{running}"},
	{routes: `GET /kioscadmin/docker/remove`, fields: "?volume=unused&?image=&?unused="},
	{routes: `POST /kioscadmin/docker/remove`, fields: "volume=unused"},
	{routes: `/docker/.node./remove`, fields: "volumes=unused"},
	{routes: `POST /kioscadmin/data-mounts/(take|remove)`, form: "/kioscadmin/data-mounts/update/{mount}"},
	{routes: `/api/(import|debug)`, as: Operator},
	{routes: `/import/start`, fields: "containers={container}"},
	{routes: `/debug/.profile`, fields: ":profile=heap"},
	{routes: `/debug/cpu`, fields: "?seconds=1"},

	// Cluster
	{routes: `POST .*/drain/`, undo: "POST " + adminAPI + "nodes/activate/{node}"},
	{routes: `nodes/label/`, fields: `set={"gpu":"{unique}"}`},
	{routes: `nodes/delete/`, fields: ":node={spareNode}&?force=true"},
	{routes: `nodes/(promote|demote)/`, fields: ":node={follower}", Cluster: true},
	{routes: `cluster/reconnect`, fields: "addresses={followerAddress}", Cluster: true},
	{routes: `join-token`, fields: ":role=manager&rotate=true"},
	{routes: `cluster/rotate`, fields: "of=key"},
	{routes: `/api/store/jobs/`, fields: ":job=none", Refusal: "job is unknown"},
	{routes: `/api/store/verify`, fields: "full=false", Level: 6},
	{routes: `/api/store/migrate`, fields: "destination=relative", Level: 6, Refusal: "absolute path"},
	{routes: `/api/store/reset`, Level: 6, Refusal: "is not lost"},

	// Other sites
	{routes: `/remote/get/`, fields: ":secret={siteSecret}"},
	{routes: `POST /kioscadmin/remote/(add|upstream$)`, form: "/kioscadmin/overview/remote"},
	{routes: `remote-sites/give`, fields: "all=true"},
	{routes: `upstream|remote/sync`, Target: true},
	{routes: write + `upstream$`, fields: "name=upstream&url={upstreamURL}&secret={unique}"},
	{routes: `/sync$|upstream/remove`, needs: "{upstream}"},
	{routes: `upstream/release`, needs: "{formerUpstream}"},
}
