package state

var bucketFavourites = bucket("favourites") // container id, user id → nothing more

// FavouriteSet makes an app one of a user's favourites, or takes it from them. It is no error if it is so already.
type FavouriteSet struct {
	Container, User string // ids
	Favourite       bool
}

func (c *FavouriteSet) apply(tx *Tx) (any, error) {
	if _, there, err := tx.Container(c.Container); err != nil || !there {
		return nil, orNotFound(err, "There is no such app.")
	}
	if _, there, err := tx.User(c.User); err != nil || !there {
		return nil, orNotFound(err, "There is no such user.")
	}
	at := key(c.Container, c.User)
	if tx.Favourite(c.Container, c.User) == c.Favourite {
		return nil, nil
	}
	if !c.Favourite {
		return nil, tx.delete(bucketFavourites, at)
	}
	return nil, tx.putRaw(bucketFavourites, at, []byte{1})
}

// Favourite reports whether an app is one of a user's favourites.
func (tx *Tx) Favourite(container, user string) bool {
	return tx.raw(bucketFavourites, key(container, user)) != nil
}
