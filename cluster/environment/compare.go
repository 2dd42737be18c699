package environment

// PackageChange is a package that was added or removed, or has another version.
type PackageChange struct {
	// Before and After are nil if the environment does not have the package.
	Before, After *Package
}

// Compare lists the changed and removed packages in the order of before, then the added ones.
func Compare(before, after []Package) (changes []PackageChange) {
	was, is := byName(before), byName(after)
	for _, p := range before {
		if now := is[p.key()]; now == nil || now.Version != p.Version {
			changes = append(changes, PackageChange{Before: &p, After: now})
		}
	}
	for _, p := range after {
		if was[p.key()] == nil {
			changes = append(changes, PackageChange{After: &p})
		}
	}
	return changes
}

func (p Package) key() [2]string { return [2]string{string(p.Ecosystem), p.Name} }

func byName(list []Package) map[[2]string]*Package {
	packages := make(map[[2]string]*Package, len(list))
	for i, p := range list {
		if packages[p.key()] == nil {
			packages[p.key()] = &list[i]
		}
	}
	return packages
}
