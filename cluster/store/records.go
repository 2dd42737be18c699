package store

import (
	"bytes"
	"errors"
	"fmt"
	"os"

	bolt "go.etcd.io/bbolt"
)

// Record is one key of a bucket with its stored value.
type Record struct{ Bucket, Key, Value []byte }

// Records calls visit for each record, ordered by bucket and key, and stops at the first error. A record's bytes are
// valid only until visit returns.
type Records func(visit func(Record) error) error

// Records visits the live records. Unlike WriteTo, it exposes no free pages, which still hold deleted data.
func (s *Snapshot) Records(visit func(Record) error) error { return visitAll(s.btx, visit) }

func visitAll(btx *bolt.Tx, visit func(Record) error) error {
	return btx.ForEach(func(name []byte, b *bolt.Bucket) error {
		return b.ForEach(func(k, v []byte) error { return visit(Record{name, k, v}) })
	})
}

// ReadRecords visits the live records of a file that Snapshot.WriteTo wrote, and closes it. The file may be unlinked.
func ReadRecords(f *os.File, visit func(Record) error) error {
	db, err := bolt.Open(f.Name(), 0, &bolt.Options{
		ReadOnly: true,
		OpenFile: func(string, int, os.FileMode) (*os.File, error) { return f, nil },
	})
	if err != nil {
		return fmt.Errorf("reading the snapshot: %w", err)
	}
	defer db.Close()
	return db.View(func(btx *bolt.Tx) error { return visitAll(btx, visit) })
}

// Create writes records to a new file for Open. After an error the caller must remove the file.
func Create(path string, records Records) (err error) {
	db, err := openFile(path)
	if err != nil {
		return fmt.Errorf("creating the state file: %w", err)
	}
	defer func() { err = errors.Join(err, db.Sync(), db.Close()) }()
	var batch []Record
	size := 0
	err = records(func(r Record) error {
		batch = append(batch, Record{bytes.Clone(r.Bucket), bytes.Clone(r.Key), bytes.Clone(r.Value)})
		if size += len(r.Bucket) + len(r.Key) + len(r.Value); size < copyBatch {
			return nil
		}
		full := batch
		batch, size = nil, 0
		return putAll(db, full)
	})
	if err != nil {
		return err
	}
	return putAll(db, batch)
}

func putAll(db *bolt.DB, records []Record) error {
	return db.Update(func(btx *bolt.Tx) error {
		for _, r := range records {
			b, err := btx.CreateBucketIfNotExists(r.Bucket)
			if err == nil {
				b.FillPercent = 1 // the keys arrive in order
				err = b.Put(r.Key, r.Value)
			}
			if err != nil {
				return fmt.Errorf("writing %s %q: %w", r.Bucket, r.Key, err)
			}
		}
		return nil
	})
}
