using System.Text;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Decides for one subscription which expiries a failover has reassigned. An expiry is an event of the site that wrote
/// the row, but a standby may be down. It reads the rows as of the event, so that every leader decides alike.
/// </summary>
/// <remarks>
/// The standby leaves an expiry out only if the active site is sure to deliver it. So around a switch both may.
/// </remarks>
public sealed class ExpiryEvents(string subscription)
{
    private (byte[] Key, long Revision, Handover Value) _last = ([], 0, Handover.None);

    /// <summary>
    /// Whether a delete is an expiry that the site which has taken over delivers in place of its writer.
    /// </summary>
    public bool IsReassigned(IRowReader rows, IChangeIterator delete, string writer, string self)
    {
        var revision = delete.Revision;
        if (
            revision < rows.OldestRevision
            || rows.Get(SystemTables.Sites, SharedRows.FailoversKey, revision) is not { } failovers
        )
        {
            return false;
        }

        var table = Encoding.UTF8.GetString(delete.Table);
        if (writer != self)
        {
            return Read(rows, Handover.StateKey(writer), revision).Since > 0 && DeadlineOf(rows, table, delete) > 0;
        }

        return new FailoverRoles(FailoverRow.Of(failovers), self).Successor is { } active
            && Read(rows, Handover.OfferKey(active), revision) is { Since: > 0 } offer
            && offer.Subscriptions.Contains(subscription)
            && DeadlineOf(rows, table, delete) > offer.Since
            && rows.Get(SystemTables.Tables, delete.Table, revision) is { } definition
            && SharedTable.Read(table, definition.Value.Span)?.Sites.Contains(active) == true;
    }

    /// <returns>0 if a client has deleted the row.</returns>
    private static long DeadlineOf(IRowReader rows, string table, IChangeIterator delete) =>
        rows.Get(SystemTables.Versions, SharedRows.RecordKeyOf(table, delete.Key), delete.Revision) is { } stored
        && SharedRecord.Read(stored.Value) is { Versions.Newest: { IsDelete: true } newest } record
            ? record.Expiries.Of(newest.Stamp).Deadline
            : 0;

    private Handover Read(IRowReader rows, byte[] key, long revision)
    {
        var row = rows.Get(SystemTables.Sites, key, revision);
        if (row?.Revision != _last.Revision || !key.AsSpan().SequenceEqual(_last.Key))
        {
            _last = (key, row?.Revision ?? 0, Handover.Of(row));
        }

        return _last.Value;
    }
}
