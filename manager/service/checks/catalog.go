package checks

import (
	"slices"

	"kiosc/cluster/msg"
	"kiosc/manager/client"
)

// Definition describes a check. Its code is public, and must not change.
type Definition struct {
	Code, Category, Severity string
	// Acceptable is set for risks. Outages and damage cannot be accepted.
	Acceptable bool
	// Manual is the manual's page and anchor.
	Manual string
	// Passed is the message if nothing is wrong.
	Passed, Remedy msg.Text
}

const (
	health         = "health"
	recoverability = "recoverability"
	hardening      = "hardening"
	mail           = "mail"
	certificates   = "certificates"
	clocks         = "clocks"
	firewall       = "firewall"

	critical, warning, info = client.SeverityCritical, client.SeverityWarning, client.SeverityInfo

	risk, outage = true, false
)

// catalog is in the order in which results of one status and severity are shown.
var catalog = []Definition{
	{"leader", health, critical, outage, "hosts#failover",
		"The cluster has a leader.",
		"Check that a majority of the managers is running, and that they can reach each other."},
	{"node-down", health, critical, outage, "troubleshooting#cluster-problems",
		"No node is down.",
		"Start the node and check its log. If it is gone for good, remove it with \"kiosc node rm\"."},
	{"docker-hosts", health, critical, outage, "hosts#add-a-host",
		"A Docker host is ready for apps.",
		"Add a Docker host, or start or activate an existing one."},
	{"node-health", health, warning, outage, "troubleshooting#docker-host-problems",
		"No node reports a fault.",
		"See the node's log for details."},
	{"node-setup", health, warning, risk, "install#requirements",
		"The nodes meet all requirements.",
		"Install or configure what the node lacks."},
	{"disk-space", health, warning, outage, "hosts#free-disk-space",
		"The nodes have enough disk space.",
		"Delete unused data, or enlarge the disk."},
	{"settings-differ", health, warning, outage, "settings#scope",
		"The managers have the same settings.",
		"Correct the setting, and restart the manager."},
	{"single-manager", health, warning, risk, "hosts#high-availability",
		"The site survives the loss of a manager.",
		"Run three managers on separate machines."},
	{"tasks", health, warning, outage, "site#periodic-tasks",
		"No periodic task has failed.",
		"Fix the cause, then retry with \"kiosc task run\"."},
	{"directory-accounts", health, warning, outage, "users#account-decisions",
		"No LDAP account needs a decision.",
		"Decide under Administration → Users."},
	{"pushed-images", health, warning, outage, "site#pushed-images",
		"The image allow list blocks no app with a pushed image.",
		"Allow pushed images, or switch these apps to images from a registry."},
	{"failed-apps", health, info, outage, "troubleshooting#app-fails-to-start",
		"No app has failed.",
		"The app's page shows the cause and its logs."},

	{"backup-schedule", recoverability, warning, risk, "backups#schedule-backups",
		"Backups are taken regularly.",
		"Set KIOSC_BACKUPS_DIR and a passphrase on every manager."},
	{"backup-age", recoverability, critical, risk, "backups#back-up-your-site",
		"The latest backup is current.",
		"Create a backup."},
	{"backup-result", recoverability, critical, outage, "backups#schedule-backups",
		"The last backup did not fail.",
		"Fix the cause, then create a backup."},
	{"backup-clients", recoverability, warning, risk, "backups#old-commands",
		"No backup was taken with an old kiosc command.",
		"Use the same version of kiosc as the managers."},
	{"backups-local", recoverability, warning, risk, "backups#back-up-to-s3",
		"Scheduled backups are stored on another machine.",
		"Set KIOSC_BACKUPS_DIR to an S3 bucket or a network file system, or copy the backups elsewhere."},
	{"store-health", recoverability, critical, outage, "backups#content-store",
		"The content store is available.",
		"Run \"kiosc store status\" for details."},
	{"store-local", recoverability, warning, risk, "backups#migration",
		"The content store is on another machine.",
		"Move it to an S3 bucket or a network file system with \"kiosc store migrate\"."},
	{"snapshots-off", recoverability, warning, risk, "volumes#snapshots",
		"Scheduled snapshots are enabled.",
		"Enable them in the site settings."},
	{"image-archive-off", recoverability, warning, risk, "backups#image-archive",
		"The image archive is enabled.",
		"Enable it in the site settings."},
	{"snapshot-problems", recoverability, warning, outage, "volumes#snapshot-problems",
		"No snapshots are failing or damaged.",
		"The volume's page shows the cause."},
	{"image-damage", recoverability, warning, outage, "backups#damage-and-repair",
		"No stored image or code is damaged.",
		"Push or deploy the affected content again."},
	{"lost-volumes", recoverability, warning, outage, "volumes#lost-volumes",
		"No volume is lost or has a conflict.",
		"Decide on each volume's page which data to keep."},
	{"recovery", recoverability, warning, risk, "backups#recovery-summary",
		"All volumes and published versions are recoverable.",
		"Run \"kiosc store status\" for details."},

	{"app-origin", hardening, warning, risk, "install#app-isolation",
		"Apps do not share Kiosc's browser origin.",
		"Turn on the setting KIOSC_SEPARATE_APP_ORIGIN."},
	{"app-subdomains", hardening, info, risk, "install#app-subdomains",
		"Each app has its own subdomain.",
		"Set KIOSC_APP_DOMAIN. It needs a wildcard DNS record and certificate."},
	{"image-allow-list", hardening, warning, risk, "site#allowed-images",
		"An allow list restricts images.",
		"List the trusted registries with \"kiosc image-allow-list set\"."},
	{"resource-limits", hardening, warning, risk, "site#default-limits",
		"The site limits CPU and memory.",
		"Run \"kiosc quota set site\" with --cpu-default and --memory-default."},
	{"disk-limits", hardening, warning, risk, "site#disk-limits",
		"The site limits volumes and writable layers.",
		"Run \"kiosc quota set site\" with --volume-default and --layer-default."},
	{"egress-default", hardening, warning, risk, "site#egress-policies",
		"The default egress policy is restricted.",
		"Run \"kiosc settings network --egress none\", or specify an allow list."},
	{"host-protection", hardening, warning, risk, "security#app-firewall",
		"Apps are blocked from all Docker hosts.",
		"Run \"kiosc settings network --protect-hosts\"."},

	{"mail-server", mail, warning, risk, "monitoring#email",
		"A mail server is configured.",
		"Set EMAIL_URL and EMAIL_SENDER on every manager."},
	{"mail-delivery", mail, warning, outage, "monitoring#email",
		"No email or webhook delivery is failing.",
		"Fix the cause, then run \"kiosc notice test\"."},

	{"tls", certificates, critical, risk, "install#https",
		"The site uses TLS.",
		"Configure TLS. If a reverse proxy already provides it, set KIOSC_URL to the https:// URL."},
	{"tls-self-signed", certificates, warning, risk, "install#https",
		"Kiosc shows browsers no self-signed certificate.",
		"Install a certificate from a certificate authority, or use ACME."},
	{"web-certificate", certificates, critical, outage, "install#https",
		"No TLS certificate needs to be replaced.",
		"Replace the certificate, or fix its renewal."},
	{"cluster-certificates", certificates, warning, outage, "security#keys-and-certificates",
		"The cluster's keys and certificates are current.",
		"See the node's log for details."},

	{"clock", clocks, warning, outage, "hosts#clocks",
		"The nodes' clocks agree.",
		"Run \"timedatectl set-ntp true\" on each node."},

	{"host-firewall", firewall, warning, risk, "hosts#host-firewall",
		"The host reports no firewall problem.",
		"Correct the host's firewall. The agent then checks it again automatically."},
}

// Catalog lists all checks.
func Catalog() []Definition { return slices.Clone(catalog) }

// position returns -1 for an unknown code.
func position(code string) int {
	return slices.IndexFunc(catalog, func(d Definition) bool { return d.Code == code })
}
