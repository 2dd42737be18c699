package keys

import (
	"strings"
	"time"
)

// lastYear is how long before its end the CA is warned of. It is valid for ten.
const lastYear = 365 * 24 * time.Hour

// Warnings are sentences for operators about this manager's keys and certificates.
func (k *Rotator) Warnings(now time.Time) (list []string) {
	if trouble := k.trouble.Load(); trouble != nil && *trouble != "" {
		list = append(list, "This manager's keys or certificate are not what they should be: "+*trouble+".")
	}
	if end := k.cfg.Credentials.Identity().CAs[0].NotAfter; end.Sub(now) < lastYear {
		list = append(list, "The cluster's certificate authority expires on "+end.Format(time.DateOnly)+
			". Replace it with: kiosc cluster rotate-ca")
	}
	if places := k.unopened.Load(); places != nil && len(*places) > 0 {
		list = append(list, "The rotation of the cluster key waits for secrets that no key of the cluster opens. "+
			"Enter them anew, or remove them: "+
			strings.Join(*places, "; ")+".")
	}
	return list
}
