using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>This site lacks the base of a delta. The link requests the page again, with whole rows.</summary>
internal sealed class MissingBaseException()
    : Exception("the row version that a delta is based on is missing at this site");

/// <summary>
/// Turns the deltas in one page (a response with another site's changes) back into whole records, before they are
/// validated and enter the log. A record is a row's value with its replication metadata. A delta
/// (<see cref="RecordDelta"/>) saves bandwidth for a large row: it has only the difference from an earlier record of
/// that row, its base (unrelated to a sharing's base origin). The link creates one expander for each page.
/// </summary>
/// <remarks>
/// Example: site B changes one column of a large row twice, and sends both writes in one page. The first delta's base
/// is the record that is stored here. The second one's base is the result of the first, which is not stored yet. So the
/// expander remembers the page's records, and tries that of the row first, and then the row's latest local records.
/// </remarks>
internal sealed class DeltaExpander
{
    /// <summary>
    /// How many of a row's local records are searched. Each write here that is concurrent with the delta puts its base
    /// one record further back in the history.
    /// </summary>
    private const int MaxRecordsSearched = 16;

    /// <summary>
    /// How many bytes of a page's records are remembered as possible bases. Only a huge last transaction makes a page
    /// longer than this. Its records are no bases within the page, because a transaction has each row only once.
    /// </summary>
    private const int MaxRememberedBytes = 2 * SitePageBuilder.MaxBytes;

    /// <summary>Each row's last record in this page, by its table and its key in hexadecimal.</summary>
    private readonly Dictionary<(string Table, string Key), ReadOnlyMemory<byte>> _earlierInPage = [];
    private long _rememberedBytes;

    /// <summary>Whether the page has had a delta. If such a page fails, the link requests it with whole rows.</summary>
    public bool HasSeenDelta { get; private set; }

    /// <summary>Takes the page's next change, and returns it with its whole record.</summary>
    /// <exception cref="MissingBaseException">The base is not here.</exception>
    /// <exception cref="LinkException">The change is malformed.</exception>
    public SiteChange Expand(IRowReader rows, SiteChange change)
    {
        if (change.Kind == SiteChangeKind.Delta)
        {
            HasSeenDelta = true;
            change = new SiteChange(SiteChangeKind.Row, change.Table, Rebuild(rows, change.Table, change.Record));
        }

        RememberIfPossibleBase(change);
        return change;
    }

    private void RememberIfPossibleBase(SiteChange change)
    {
        // The sender makes no deltas against short records.
        var isLargeRow = change is { Kind: SiteChangeKind.Row, Record.Length: >= RecordDelta.MinBaseLength };
        if (isLargeRow && _rememberedBytes < MaxRememberedBytes)
        {
            var key = IncomingChanges.Parse(change.Record, SharedRecord.KeyOf);
            _earlierInPage[(change.Table, Convert.ToHexString(key.Span))] = change.Record;
            _rememberedBytes += change.Record.Length;
        }
    }

    /// <summary>Tries a delta on the row's earlier records, until one of them is its base.</summary>
    private byte[] Rebuild(IRowReader rows, string table, ReadOnlyMemory<byte> encoded)
    {
        // Parse runs the given function, and turns malformed bytes into a LinkException.
        var delta = IncomingChanges.Parse(encoded, static bytes => new RecordDelta(bytes));
        foreach (var earlier in EarlierRecords(rows, table, delta.Key))
        {
            if (IncomingChanges.Parse(earlier, delta.TryApplyTo) is { } record)
            {
                return record;
            }
        }

        throw new MissingBaseException();
    }

    /// <summary>A row's records, the latest first: the one in this page, and then those in the local history.</summary>
    private IEnumerable<ReadOnlyMemory<byte>> EarlierRecords(IRowReader rows, string table, ReadOnlyMemory<byte> key)
    {
        if (_earlierInPage.TryGetValue((table, Convert.ToHexString(key.Span)), out var inPage))
        {
            yield return inPage;
        }

        var recordKey = SharedRows.RecordKeyOf(table, key.Span);
        var revision = rows.Position.Revision;
        for (var searched = 0; searched < MaxRecordsSearched && revision >= rows.OldestRevision; searched++)
        {
            if (rows.Get(SystemTables.Versions, recordKey, revision) is not { } stored)
            {
                yield break;
            }

            yield return stored.Value;
            // Just before this record was written, the row still had the previous one.
            revision = stored.Revision - 1;
        }
    }
}
