package history

// Scan passes the log's stored records to visit, the oldest first, until that returns
// false. It leaves out damaged batches. A Sink calls it while it is opened.
func (j *Journal) Scan(visit func(*Record) (more bool)) error {
	for from, to := max(j.First(), 1), j.State().Last; from <= to; {
		slice, err := j.read(j.ctx, from, to, pageBytes)
		if err != nil {
			return err
		}
		for _, b := range slice.Batches {
			records, _ := unpackBatch(nil, nil, b.Parts)
			place(records, Cursor{}, endOf(Cursor{}, b.Number, b.Parts))
			for i := range records {
				if records[i].Kind != KindTransient && !visit(&records[i]) {
					return nil
				}
			}
		}
		from = slice.Next
	}
	return nil
}
