using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>This site lacks the base of a delta. The link requests the page again, with whole rows.</summary>
internal sealed class MissingBaseException() : Exception("the base of a delta is not here");

/// <summary>
/// Turns the deltas (<see cref="RecordDelta"/>) of one page back into whole records, before they are validated and
/// enter the log. A delta's base is in an earlier record of the same page, which is not applied yet, or in one of the
/// row's latest records here.
/// </summary>
internal sealed class DeltaExpander
{
    /// <summary>
    /// How many of a row's local records are searched. Each write here that is concurrent with the delta puts its base
    /// one record further back in the history.
    /// </summary>
    private const int MaxRecordsSearched = 16;

    /// <summary>
    /// Only a page's last transaction can take it far beyond its usual length, and a transaction has each row once. So
    /// the records beyond this many bytes are no base of any delta in the page.
    /// </summary>
    private const int MaxRememberedBytes = 2 * SitePageBuilder.MaxBytes;

    private readonly Dictionary<(string Table, string Key), ReadOnlyMemory<byte>> _earlierInPage = [];
    private long _rememberedBytes;

    /// <summary>Whether the page has had a delta so far.</summary>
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

        if (
            change is { Kind: SiteChangeKind.Row, Record.Length: >= RecordDelta.MinBaseLength }
            && _rememberedBytes < MaxRememberedBytes
        )
        {
            var key = IncomingChanges.Parse(change.Record, SharedRecord.KeyOf);
            _earlierInPage[(change.Table, Convert.ToHexString(key.Span))] = change.Record;
            _rememberedBytes += change.Record.Length;
        }

        return change;
    }

    private byte[] Rebuild(IRowReader rows, string table, ReadOnlyMemory<byte> encoded)
    {
        var delta = IncomingChanges.Parse(encoded, static bytes => new RecordDelta(bytes));
        return EarlierRecords(rows, table, delta.Key)
                .Select(earlier => IncomingChanges.Parse(earlier, delta.TryApplyTo))
                .FirstOrDefault(static record => record is not null)
            ?? throw new MissingBaseException();
    }

    // The latest first.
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
            revision = stored.Revision - 1;
        }
    }
}
