package keys

import (
	"strings"
	"time"

	"kiosc/cluster/msg"
)

// lastYear is how long before its end the CA is warned of. It is valid for ten.
const lastYear = 365 * 24 * time.Hour

// Warnings are sentences for operators about this manager's keys and certificates.
func (k *Rotator) Warnings(now time.Time) (list []msg.Text) {
	if trouble := k.trouble.Load(); trouble != nil && *trouble != "" {
		list = append(list, msg.New("This manager's keys or certificate could not be updated: %s.", *trouble))
	}
	if end := k.cfg.Credentials.Identity().CAs[0].NotAfter; end.Sub(now) < lastYear {
		list = append(list, msg.New("The cluster's certificate authority expires on %s. Replace it with: kiosc "+
			"cluster rotate-ca", msg.Time(end, time.DateOnly)))
	}
	if places := k.unopened.Load(); places != nil && len(*places) > 0 {
		list = append(list, msg.New("The cluster key rotation is blocked by secrets that no cluster key can decrypt. "+
			"Enter them again, or remove them: %s.", strings.Join(*places, "; ")))
	}
	return list
}
