package state

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"kiosc/cluster/store"
)

// Inspection examines a state record by record, so that a backup can be verified without unpacking it to disk.
type Inspection struct {
	// Sealed is called with the values that Tx.EachSealed would report.
	Sealed func(SealedValue)
	// ClusterID is set when the cluster's record is visited.
	ClusterID string
}

// Visit examines one record. It returns ErrNewer if the state has an unknown feature level.
func (in *Inspection) Visit(r store.Record) error {
	switch meta := bytes.Equal(r.Bucket, store.Meta); {
	case meta && bytes.Equal(r.Key, metaLevel) && len(r.Value) == 2:
		if level := FeatureLevel(binary.BigEndian.Uint16(r.Value)); level > KnownLevel {
			return fmt.Errorf("%w (feature level %d)", ErrNewer, level)
		}
	case meta && bytes.Equal(r.Key, metaCluster):
		var c Cluster
		if err := store.Unmarshal(r.Value, &c); err != nil {
			return fmt.Errorf("decoding the cluster record: %w", err)
		}
		in.ClusterID = c.ID
	}
	for _, source := range sealedSources {
		if !bytes.Equal(r.Bucket, source.bucket) {
			continue
		}
		values, err := source.values(r.Key, r.Value)
		if err != nil {
			return err
		}
		for _, v := range values {
			in.Sealed(v)
		}
	}
	return nil
}
