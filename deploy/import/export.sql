-- Exports a Kiosc 0.5 database as JSON Lines for "kiosc import". It does not modify the database.
--
--   psql -qAtX -f export.sql "$DATABASE_URL" >kiosc.jsonl
--
-- The output contains password hashes and plaintext secrets, so protect it like the database.
-- Use -v log_lines=1000 to limit each container's log to the newest 1000 lines (default 100000).

\set ON_ERROR_STOP on
\encoding UTF8
\pset format unaligned
\pset tuples_only on
-- Rows come by a cursor, so that neither side has a whole table in memory.
\set FETCH_COUNT 20
\if :{?log_lines}
\else
    \set log_lines 100000
\endif
\if :{?piece}
\else
    \set piece 1000000
\endif
set time zone 'UTC';
begin transaction isolation level repeatable read read only;

-- "site" is the same in each copy of a database, and in no other.
select jsonb_build_object('kiosc', jsonb_build_object(
    'format', 1,
    'site', to_char(min(applied), 'YYYY-MM-DD"T"HH24:MI:SS.US'),
    'exported', now(),
    'containers', max(name) filter (where app = 'containers'),
    'projectroles', max(name) filter (where app = 'projectroles')))
from django_migrations;

select jsonb_build_object('user', jsonb_build_object(
    'uuid', u.sodar_uuid, 'name', u.username, 'full_name', u.name, 'first_name', u.first_name,
    'last_name', u.last_name, 'email', u.email, 'password', u.password, 'superuser', u.is_superuser,
    'active', u.is_active, 'created', u.date_joined,
    'groups', (select jsonb_agg(g.name order by g.name)
        from users_user_groups ug join auth_group g on g.id = ug.group_id
        where ug.user_id = u.id),
    'emails', (select jsonb_agg(e.email order by e.email) from projectroles_sodaruseradditionalemail e
        where e.user_id = u.id and e.verified),
    -- The claims within the token say which provider it was.
    'openid', (select jsonb_agg(jsonb_build_object('subject', s.uid,
            'claims', split_part(nullif(s.extra_data::text, '')::jsonb ->> 'id_token', '.', 2)) order by s.id)
        from social_auth_usersocialauth s where s.user_id = u.id and s.provider = 'oidc')))
from users_user u order by u.id;

with recursive tree as (
    select id, 0 as depth from projectroles_project where parent_id is null
    union all
    select p.id, t.depth + 1 from projectroles_project p join tree t on p.parent_id = t.id)
select jsonb_build_object('project', jsonb_build_object(
    'uuid', p.sodar_uuid, 'parent', parent.sodar_uuid, 'title', p.title, 'type', p.type, 'description', p.description,
    'readme', p.readme, 'archive', p.archive, 'public_access', public.name,
    'created', (select min(s.timestamp) from timeline_timelineevent e
        join timeline_timelineeventstatus s on s.event_id = e.id where e.project_id = p.id),
    'owners', (select jsonb_agg(jsonb_build_object('uuid', a.sodar_uuid, 'user', u.sodar_uuid) order by a.id)
        from projectroles_roleassignment a join projectroles_role r on r.id = a.role_id
            join users_user u on u.id = a.user_id
        where a.project_id = p.id and r.name = 'project owner'),
    'upstream', exists (select from projectroles_remoteproject rp join projectroles_remotesite rs on rs.id = rp.site_id
        where rp.project_uuid = p.sodar_uuid and rs.mode = 'SOURCE' and rp.level in ('READ_ROLES', 'REVOKED')),
    'settings', (select jsonb_object_agg(s.name, s.value) from projectroles_appsetting s
        where s.project_id = p.id and s.user_id is null
            and s.name in ('ip_restrict', 'ip_allow_list', 'project_access_block'))))
from tree t join projectroles_project p on p.id = t.id left join projectroles_project parent on parent.id = p.parent_id
    left join projectroles_role public on public.id = p.public_access_id
order by t.depth, p.id;

select jsonb_build_object('role', jsonb_build_object(
    'uuid', a.sodar_uuid, 'project', p.sodar_uuid, 'user', u.sodar_uuid, 'role', r.name))
from projectroles_roleassignment a join projectroles_project p on p.id = a.project_id
    join projectroles_role r on r.id = a.role_id join users_user u on u.id = a.user_id
where r.name <> 'project owner' order by a.id;

select jsonb_build_object('site', jsonb_build_object(
    'uuid', s.sodar_uuid, 'name', s.name, 'url', s.url, 'mode', s.mode, 'description', s.description,
    'secret', s.secret,
    'projects', (select jsonb_object_agg(rp.project_uuid, rp.level) from projectroles_remoteproject rp
        where rp.site_id = s.id and s.mode = 'TARGET')))
from projectroles_remotesite s order by s.id;

select jsonb_build_object('invite', jsonb_build_object(
    'uuid', i.sodar_uuid, 'project', p.sodar_uuid, 'role', r.name, 'email', i.email, 'message', i.message,
    'issuer', u.username, 'secret', i.secret, 'created', i.date_created, 'expires', i.date_expire))
from projectroles_projectinvite i join projectroles_project p on p.id = i.project_id
    join projectroles_role r on r.id = i.role_id join users_user u on u.id = i.issuer_id
where i.active and i.date_expire > now() order by i.id;

select jsonb_build_object('setting', jsonb_build_object('name', name, 'count', count(*)))
from projectroles_appsetting
where name not in ('ip_restrict', 'ip_allow_list', 'project_access_block') group by name order by name;

select jsonb_build_object('template', to_jsonb(t) - 'id' - 'sodar_uuid' || jsonb_build_object('uuid', t.sodar_uuid))
from containertemplates_containertemplatesite t order by t.id;

select jsonb_build_object('template', to_jsonb(t) - 'id' - 'sodar_uuid' - 'project_id' - 'containertemplatesite_id'
    || jsonb_build_object('uuid', t.sodar_uuid, 'project', p.sodar_uuid, 'source', s.sodar_uuid))
from containertemplates_containertemplateproject t join projectroles_project p on p.id = t.project_id
    left join containertemplates_containertemplatesite s on s.id = t.containertemplatesite_id
order by t.id;

select jsonb_build_object('container', to_jsonb(c) - 'id' - 'sodar_uuid' - 'project_id' - 'containertemplatesite_id'
    - 'containertemplateproject_id'
    || jsonb_build_object('uuid', c.sodar_uuid, 'project', p.sodar_uuid,
        'template', coalesce(ts.sodar_uuid, tp.sodar_uuid),
        'last', (select jsonb_build_object('action', j.action, 'user', u.username, 'time', j.date_created)
            from containers_containerbackgroundjob j join bgjobs_backgroundjob b on b.id = j.bg_job_id
                left join users_user u on u.id = b.user_id
            where j.container_id = c.id order by j.date_created desc, j.id desc limit 1)))
from containers_container c join projectroles_project p on p.id = c.project_id
    left join containertemplates_containertemplatesite ts on ts.id = c.containertemplatesite_id
    left join containertemplates_containertemplateproject tp on tp.id = c.containertemplateproject_id
order by c.id;

-- A site without small files doesn't have their tables.
select to_regclass('filesfolders_file') is not null as files
\gset
\if :files

with recursive tree as (
    select id, 0 as depth from filesfolders_folder where folder_id is null
    union all
    select f.id, t.depth + 1 from filesfolders_folder f join tree t on f.folder_id = t.id)
select jsonb_build_object('folder', jsonb_build_object(
    'uuid', f.sodar_uuid, 'project', p.sodar_uuid, 'folder', parent.sodar_uuid, 'name', f.name,
    'description', f.description, 'owner', u.sodar_uuid, 'modified', f.date_modified))
from tree t join filesfolders_folder f on f.id = t.id join projectroles_project p on p.id = f.project_id
    join users_user u on u.id = f.owner_id left join filesfolders_folder parent on parent.id = f.folder_id
order by t.depth, f.id;

-- The content of a file follows it, in pieces.
select case when piece.number = 0
    then jsonb_build_object('file', jsonb_build_object(
        'uuid', f.sodar_uuid, 'project', p.sodar_uuid, 'folder', parent.sodar_uuid, 'name', f.name,
        'description', f.description, 'owner', u.sodar_uuid, 'modified', f.date_modified,
        'content_type', d.content_type, 'pieces', ceil(length(d.bytes) / :piece.0), 'public', f.public_url))
    else jsonb_build_object('piece', substr(d.bytes, (piece.number - 1) * :piece + 1, :piece)) end
from filesfolders_file f join projectroles_project p on p.id = f.project_id join users_user u on u.id = f.owner_id
    left join filesfolders_folder parent on parent.id = f.folder_id
    left join lateral (select * from filesfolders_filedata d where d.file_name = f.file order by d.id limit 1) d on true
    cross join lateral generate_series(0, coalesce(ceil(length(d.bytes) / :piece.0), 0)::int) piece (number)
order by f.id, piece.number;

select jsonb_build_object('hyperlink', jsonb_build_object(
    'uuid', h.sodar_uuid, 'project', p.sodar_uuid, 'name', h.name, 'url', h.url))
from filesfolders_hyperlink h join projectroles_project p on p.id = h.project_id order by h.id;

\endif

-- Docker's own lines have no user; those with one tell of the progress of a pull.
select jsonb_build_object('log', jsonb_build_object(
    'container', c.sodar_uuid, 'row', l.id, 'time', l.time, 'level', l.level, 'process', l.process,
    'user', u.username, 'text', l.text))
from containers_container c
    cross join lateral (select e.*, coalesce(e.date_docker_log, e.date_created) as time
        from containers_containerlogentry e
        where e.container_id = c.id and not (e.process = 'docker' and e.level = 'info' and e.user_id is not null)
        order by time desc, e.id desc limit :log_lines) l
    left join users_user u on u.id = l.user_id
order by c.id, l.time, l.id;

-- An event comes when it began, and once more when it ended, if that was later.
select jsonb_build_object('event', jsonb_build_object(
    'uuid', e.sodar_uuid, 'row', s.id, 'time', s.timestamp, 'end', s.id <> s.first, 'project', p.sodar_uuid,
    'user', u.username, 'app', e.app, 'name', e.event_name,
    'description', case when s.id = s.first then e.description else s.description end,
    'status', s.status_type, 'classified', e.classified,
    'extra', case when s.id = s.first then e.extra_data else s.extra_data end,
    'objects', (select jsonb_agg(jsonb_build_object('label', o.label, 'name', o.name, 'model', o.object_model,
            'uuid', o.object_uuid) order by o.id)
        from timeline_timelineeventobjectref o where o.event_id = e.id)))
from (select *, first_value(id) over w as first, last_value(id) over w as last from timeline_timelineeventstatus
        window w as (partition by event_id order by timestamp, id
            rows between unbounded preceding and unbounded following)) s
    join timeline_timelineevent e on e.id = s.event_id
    left join projectroles_project p on p.id = e.project_id left join users_user u on u.id = e.user_id
where s.id in (s.first, s.last) order by s.timestamp, s.id;

select jsonb_build_object('token', jsonb_build_object(
    'sha512', t.digest, 'user', u.sodar_uuid, 'label', t.sodar_label, 'created', t.created, 'expires', t.expiry))
from tokens_sodarauthtoken t join users_user u on u.id = t.user_id order by t.created, t.digest;

-- Without this line the export broke off.
select jsonb_build_object('end', jsonb_build_object(
    'user', (select count(*) from users_user),
    'project', (select count(*) from projectroles_project),
    'container', (select count(*) from containers_container),
    'token', (select count(*) from tokens_sodarauthtoken)));
commit;
