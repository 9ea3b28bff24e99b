using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

// RowMerge merges another site's record of one row into the local record. This part merges and erases the values of
// expired writes, which ExpiredValues keeps in a record until all sites have received those writes.
internal readonly partial struct RowMerge
{
    /// <summary>Erases the expired values whose writes all sites have confirmed.</summary>
    /// <param name="confirmed">The row's version vector in a state that all sites have.</param>
    public void EraseExpiredValues(VersionVector confirmed)
    {
        var recordKey = SharedRows.RecordKeyOf(table.Name, key.Span);
        if (rows.Find(SystemTables.Versions, recordKey) is not { } stored)
        {
            return;
        }

        var record = SharedRecord.Read(stored.Value);
        var kept = ExpiredValues.UnseenBy(record, confirmed);
        if (kept.Length < record.BeforeExpiry.Length)
        {
            // Agreed lists the duplicates that an earlier merge dropped. The other sites were told of them then.
            var erased = record with
            {
                BeforeExpiry = kept,
                Agreed = [],
            };
            rows.Put(SystemTables.Versions, recordKey, contentType: null, erased.ToStored());
        }
    }

    /// <summary>
    /// Merges the records that the sender had before writes expired there, if this site has missed them. The caller
    /// merges the present record in the same revision, so readers see those writes only if they are still alive.
    /// </summary>
    private void MergeExpiredValues(SharedRecord received)
    {
        var recordKey = SharedRows.RecordKeyOf(table.Name, key.Span);
        foreach (var earlier in received.BeforeExpiry.Select(SharedRecord.Read))
        {
            // The table's vector covers only writes that have been here, also those of a forgotten tombstone.
            var seen = ReadStoredRecord(recordKey, rows.Find(table.Name, key.Span)).Versions.Seen;
            var forgotten = table.Forgotten(rows);
            if (earlier.LiveWrites.Any(write => !seen.Has(write) && !forgotten.Has(write)))
            {
                _ = MergeAndStore(earlier, sender: 0);

                // As at the end of a transaction: the row gets a later deadline that its lease has here.
                RowExpiry.RenewRecords(rows, shared);
            }
        }
    }
}
