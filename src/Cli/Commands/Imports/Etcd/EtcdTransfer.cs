using System.Security.Cryptography;
using Google.Protobuf;
using Grpc.Core;
using RaftCluster.Cli.EtcdMessages;

namespace RaftCluster.Cli;

/// <summary>
/// Makes the target's rows equal to etcd's. It first compares all rows and writes them in etcd's order, and then
/// replays the changes since it started. It reads no rows at old revisions, so etcd may be compacted meanwhile.
/// </summary>
/// <remarks>
/// For example, etcd has the keys a, b and d, and the target has a and c. The first page from etcd is a and b, so it is
/// compared with the target's rows up to b. The last page is d, and covers all later keys of the target. There c is an
/// extra row, which is deleted, kept or reported. When all pages are compared, the missing rows b and d are written.
/// </remarks>
internal sealed class EtcdTransfer(
    EtcdPlan plan,
    EtcdNodes source,
    EtcdNodes target,
    EtcdLeases leases,
    EtcdWriter writer
)
{
    // One replay stops collecting changes at either of these limits.
    private const int MaxChanges = 10_000;
    private const long MaxBytes = 8 << 20;

    /// <summary>The revision that means "now" in a request of etcd's API.</summary>
    private const long NewestRevision = 0;

    private readonly EtcdPages _sourcePages = new(source);
    private readonly EtcdPages _targetPages = new(target);

    /// <summary>
    /// Hashes of the keys that this import has copied. A later comparison deletes those that etcd no longer has.
    /// </summary>
    private readonly HashSet<ulong> _copied = [];

    /// <summary>The etcd revision up to which everything has been copied.</summary>
    internal long Reached { get; private set; }

    /// <summary>The number of target rows that etcd does not have and that are kept.</summary>
    internal long KeptExtraRows { get; private set; }

    /// <summary>Compares all rows, and writes what is missing up to the revision at which the copy began.</summary>
    /// <param name="reportProgress">
    /// Receives the progress in rows. Reading counts as the first half of the work.
    /// </param>
    /// <param name="stop">Cancels the call.</param>
    internal async Task CompareAsync(Action<long> reportProgress, CancellationToken stop)
    {
        KeptExtraRows = 0;
        // 1. Compare page by page, but put nothing yet. etcd's locks and elections depend on the sequence in which rows
        // were written, so "order" collects the rows, with their values in "values", to sort them by etcd's revisions.
        using var values = new EtcdValues();
        var order = new EtcdOrder(values, Reached);
        var isTargetEmpty = (await _targetPages.CountAsync(plan.Target, NewestRevision, stop)).Count == 0;
        var rows = 0L;
        for (var unread = (EtcdRange?)plan.Source; unread is { } range; )
        {
            var page = await _sourcePages.ReadAsync(range, stop);
            unread = EtcdPages.Remaining(range, page);

            // The target's keys that this page covers: from the start of the range up to what is still unread.
            var targetRange = isTargetEmpty ? (EtcdRange?)null : plan.TargetOf(range, unread);
            await ComparePageAsync(page, targetRange, order, stop);
            rows += page.Kvs.Count;
            reportProgress(rows / 2);
        }

        // 2. Write the rows from the first one on that the target lacks, or has out of sequence.
        var (changes, count) = order.Missing();
        var written = 0L;
        await writer.WriteAsync(changes, ReportWritten, stop);

        // Writing is the second half of the progress: from rows / 2 up to rows.
        void ReportWritten(int more)
        {
            written += more;
            reportProgress((rows + (rows * written / count)) / 2);
        }
    }

    /// <summary>Replays the changes that the watch has buffered.</summary>
    /// <returns>Whether the copy advanced.</returns>
    internal async Task<bool> ReplayChangesAsync(EtcdWatch watch, CancellationToken stop)
    {
        var changes = new List<EtcdChange>();
        var bytes = 0L;
        var reached = Reached;
        while (changes.Count < MaxChanges && bytes < MaxBytes && watch.TryRead(out var response))
        {
            foreach (var change in response.Events.Where(change => plan.Source.Has(change.Kv.Key)))
            {
                var row = change.Kv;
                var key = plan.KeyOf(change.Kv.Key);
                changes.Add(
                    change.Type == Event.Types.EventType.Delete
                        ? EtcdChange.Delete(row.ModRevision, key)
                        : new EtcdChange(row.ModRevision, key, row.Value, row.Lease, row.Version)
                );
                bytes += row.Value.Length;
            }

            // etcd splits a long response into fragments. The last revision of a fragment may continue in the next one,
            // so it does not count as reached yet.
            reached = response.Events[^1].Kv.ModRevision - (response.Fragment ? 1 : 0);
        }

        _copied.UnionWith(changes.Select(static change => HashOf(change.Key)));
        await writer.WriteAsync(changes, written: null, stop);
        var hasAdvanced = reached > Reached;
        Reached = Math.Max(Reached, reached);
        return hasAdvanced;
    }

    /// <summary>
    /// Starts a pass at an etcd revision: <see cref="CompareAsync"/> copies up to it, and the watch delivers the rest.
    /// </summary>
    internal void StartAt(long revision) => Reached = revision;

    /// <summary>
    /// Counts the rows in etcd (<c>There</c>) and in the target (<c>Here</c>). If extra rows are kept or some rows were
    /// rejected, the counts need not match, so it returns etcd's count for both.
    /// </summary>
    /// <param name="rejected">How many rows could not be written.</param>
    /// <param name="stop">Cancels the call.</param>
    /// <returns>Null when etcd has compacted the revision meanwhile.</returns>
    internal async Task<(long There, long Here)?> CountAsync(long rejected, CancellationToken stop)
    {
        try
        {
            var inSource = (await _sourcePages.CountAsync(plan.Source, Reached, stop)).Count;
            return (
                inSource,
                plan.Others == OtherRows.Keep || rejected > 0
                    ? inSource
                    : (await _targetPages.CountAsync(plan.Target, NewestRevision, stop)).Count
            );
        }
        catch (RpcException compacted) when (compacted.StatusCode == StatusCode.OutOfRange)
        {
            return null;
        }
    }

    /// <summary>How many rows there are to copy.</summary>
    internal Task<RangeResponse> CountSourceAsync(CancellationToken stop) =>
        _sourcePages.CountAsync(plan.Source, NewestRevision, stop);

    /// <summary>etcd's newest revision, and its cluster's id.</summary>
    internal Task<ResponseHeader> ReadSourceHeaderAsync(CancellationToken stop) =>
        _sourcePages.ReadHeaderAsync(plan.Source, stop);

    /// <summary>The target's newest revision, and its cluster's id.</summary>
    internal Task<ResponseHeader> ReadTargetHeaderAsync(CancellationToken stop) =>
        _targetPages.ReadHeaderAsync(plan.Target, stop);

    private static ulong HashOf(ByteString key) => BitConverter.ToUInt64(SHA256.HashData(key.Span));

    /// <summary>
    /// Adds a page of etcd's rows to <paramref name="order"/>, and deletes the target rows in its range that etcd
    /// lacks. <paramref name="targetRange"/> is null if the target is empty, so that there is nothing to compare.
    /// </summary>
    private async Task ComparePageAsync(
        RangeResponse page,
        EtcdRange? targetRange,
        EtcdOrder order,
        CancellationToken stop
    )
    {
        var rows = page.Kvs.ToDictionary(row => plan.KeyOf(row.Key));
        _copied.UnionWith(rows.Keys.Select(HashOf));
        await leases.GrantMissingAsync(
            page.Kvs.Where(static row => row.Lease > 0).Select(static row => row.Lease).Distinct(),
            stop
        );
        for (var left = targetRange; left is { } range; )
        {
            var found = await _targetPages.ReadAsync(range, stop);
            var deletes = new List<EtcdChange>();
            foreach (var inTarget in found.Kvs)
            {
                if (rows.Remove(inTarget.Key, out var inSource))
                {
                    order.Add(inTarget.Key, inSource, inTarget, IsEqual(inSource, inTarget));
                }
                else if (ShouldDelete(inTarget))
                {
                    // This delete is no change of etcd, so it has no etcd revision.
                    deletes.Add(EtcdChange.Delete(revision: 0, inTarget.Key));
                }
            }

            await writer.WriteAsync(deletes, written: null, stop);
            left = EtcdPages.Remaining(range, found);
        }

        // The rows that remain were not found in the target.
        foreach (var (key, inSource) in rows)
        {
            order.Add(key, inSource, targetRow: null, isEqual: false);
        }
    }

    /// <summary>
    /// Whether the target's row is what the import would write. A row whose lease is not mirrored in the target is
    /// written without one (0).
    /// </summary>
    private bool IsEqual(KeyValue inSource, KeyValue inTarget) =>
        inSource.Value == inTarget.Value
        && (leases.Has(inSource.Lease) ? inSource.Lease : 0) == inTarget.Lease
        && inSource.Version == inTarget.Version;

    /// <summary>
    /// Whether to delete a row that etcd does not have. Unless this import copied it, it may come from an earlier
    /// import or from another client, so the user must decide.
    /// </summary>
    private bool ShouldDelete(KeyValue row)
    {
        if (_copied.Contains(HashOf(row.Key)))
        {
            return true;
        }

        if (plan.Others is null)
        {
            throw new EtcdException(
                ExitCodes.Rejected,
                "other-rows",
                $"there is a row '{RowText.Escaped(row.Key.ToStringUtf8())}' in this cluster that etcd does not have",
                "Use '--others delete' to delete such rows, which an interrupted import can leave behind, or "
                    + "'--others keep' to keep them."
            );
        }

        if (plan.Others == OtherRows.Keep)
        {
            KeptExtraRows++;
        }

        return plan.Others == OtherRows.Delete;
    }
}
