package sqldb

import "database/sql"

// List returns a query's rows, each read into a value by scan. read lends the
// connection, as DB.Read does. After an error the list is nil.
func List[T any](read func(func(*Conn) error) error, query string, args []any, scan func(*sql.Rows, *T) error) ([]T, error) {
	var list []T
	err := read(func(c *Conn) error {
		return c.Rows(query, args, func(r *sql.Rows) error {
			list = append(list, *new(T))
			return scan(r, &list[len(list)-1])
		})
	})
	if err != nil {
		return nil, err
	}
	return list, nil
}
