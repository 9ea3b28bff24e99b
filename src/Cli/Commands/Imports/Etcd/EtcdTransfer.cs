using System.Security.Cryptography;
using Google.Protobuf;
using Grpc.Core;
using RaftCluster.Cli.EtcdMessages;

namespace RaftCluster.Cli;

/// <summary>
/// Makes the target's rows equal to etcd's. It first compares all rows and writes them in etcd's order, and then
/// replays the changes since it started. It reads no rows at old revisions, so etcd may be compacted meanwhile.
/// </summary>
internal sealed class EtcdTransfer(
    EtcdPlan plan,
    EtcdNodes source,
    EtcdNodes target,
    EtcdLeases leases,
    EtcdWriter writer
)
{
    private const int MaxChanges = 10_000;
    private const long MaxBytes = 8 << 20;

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
        using var values = new EtcdValues();
        var order = new EtcdOrder(values, Reached);
        var isEmpty = (await _targetPages.CountAsync(plan.Target, 0, stop)).Count == 0;
        var rows = 0L;
        for (var left = (EtcdRange?)plan.Source; left is { } part; )
        {
            var page = await _sourcePages.ReadAsync(part, stop);
            left = EtcdPages.Remaining(part, page);
            await ComparePageAsync(page, isEmpty ? null : plan.TargetOf(part, left), order, stop);
            rows += page.Kvs.Count;
            reportProgress(rows / 2);
        }

        var (changes, count) = order.Missing();
        var written = 0L;
        await writer.WriteAsync(changes, more => reportProgress((rows + (rows * (written += more) / count)) / 2), stop);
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

            // A fragment holds only part of its last revision.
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
    /// Counts the rows on both sides. Where the target's count would be meaningless, returns etcd's for both.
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
                    : (await _targetPages.CountAsync(plan.Target, 0, stop)).Count
            );
        }
        catch (RpcException compacted) when (compacted.StatusCode == StatusCode.OutOfRange)
        {
            return null;
        }
    }

    /// <summary>How many rows there are to copy.</summary>
    internal Task<RangeResponse> CountSourceAsync(CancellationToken stop) =>
        _sourcePages.CountAsync(plan.Source, 0, stop);

    /// <summary>etcd's newest revision, and its cluster's id.</summary>
    internal Task<ResponseHeader> ReadSourceHeaderAsync(CancellationToken stop) =>
        _sourcePages.ReadHeaderAsync(plan.Source, stop);

    /// <summary>The target's newest revision, and its cluster's id.</summary>
    internal Task<ResponseHeader> ReadTargetHeaderAsync(CancellationToken stop) =>
        _targetPages.ReadHeaderAsync(plan.Target, stop);

    private static ulong HashOf(ByteString key) => BitConverter.ToUInt64(SHA256.HashData(key.Span));

    /// <summary>
    /// Adds a page of etcd's rows to the write plan, and deletes the target rows in its range that etcd lacks.
    /// </summary>
    private async Task ComparePageAsync(RangeResponse page, EtcdRange? part, EtcdOrder order, CancellationToken stop)
    {
        var rows = page.Kvs.ToDictionary(row => plan.KeyOf(row.Key));
        _copied.UnionWith(rows.Keys.Select(HashOf));
        await leases.GrantMissingAsync(
            page.Kvs.Where(static row => row.Lease > 0).Select(static row => row.Lease).Distinct(),
            stop
        );
        for (var left = part; left is { } range; )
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
                    deletes.Add(EtcdChange.Delete(0, inTarget.Key));
                }
            }

            await writer.WriteAsync(deletes, written: null, stop);
            left = EtcdPages.Remaining(range, found);
        }

        foreach (var (key, inSource) in rows)
        {
            order.Add(key, inSource, targetRow: null, isEqual: false);
        }
    }

    private bool IsEqual(KeyValue inSource, KeyValue inTarget) =>
        inSource.Value == inTarget.Value
        && (leases.Has(inSource.Lease) ? inSource.Lease : 0) == inTarget.Lease
        && (inSource.Version == inTarget.Version || !writer.KeepsVersions);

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
                $"there is a row '{RowText.Escaped(row.Key.ToStringUtf8())}' here that etcd does not have",
                "With '--others delete' such rows are deleted: an interrupted import leaves some. "
                    + "With '--others keep' they stay."
            );
        }

        if (plan.Others == OtherRows.Keep)
        {
            KeptExtraRows++;
        }

        return plan.Others == OtherRows.Delete;
    }
}
