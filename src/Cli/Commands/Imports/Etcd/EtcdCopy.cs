using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using Google.Protobuf;
using Grpc.Core;
using RaftCluster.Cli.EtcdMessages;

namespace RaftCluster.Cli;

/// <summary>
/// Brings the rows here to what they are in etcd: first compares all, a page at a time, and then does again what changes. While all are compared,
/// changes are done between pages alone. So a page never replaces what is newer than itself, and nothing has to be kept of an etcd that is compacted.
/// </summary>
internal sealed class EtcdCopy(EtcdPlan plan, EtcdNodes source, EtcdNodes target, EtcdLeases leases, EtcdWriter writer, TimeProvider time)
{
    private const int MostChanges = 10_000;
    private const long MostBytes = 8 << 20;

    /// <summary>So many pages are compared and written at a time.</summary>
    private const int PagesAtOnce = 8;

    /// <summary>How long pages are read before changes have their turn.</summary>
    private static readonly TimeSpan _round = TimeSpan.FromSeconds(1);

    private readonly EtcdPages _there = new(source);
    private readonly EtcdPages _here = new(target);

    /// <summary>Hashes of the keys that this import has copied. A later comparison deletes those that etcd has no more.</summary>
    private readonly HashSet<ulong> _copied = [];
    private long _compared;
    private long _others;

    /// <summary>The revision of etcd up to which all is here.</summary>
    internal long Reached { get; private set; }

    /// <summary>How many rows of etcd were compared.</summary>
    internal long Compared => Volatile.Read(ref _compared);

    /// <summary>How many rows stay here that etcd does not have.</summary>
    internal long Others => Volatile.Read(ref _others);

    /// <summary>Compares all rows, and writes those that differ.</summary>
    /// <param name="watch">What changes since before it began.</param>
    /// <param name="shown">Told after each page.</param>
    /// <param name="stop">Gives up.</param>
    internal async Task CompareAsync(EtcdWatch watch, Action shown, CancellationToken stop)
    {
        (_compared, _others) = (0, 0);
        var isEmpty = (await _here.CountAsync(plan.Target, 0, stop)).Count == 0;
        var left = (EtcdRange?)plan.Source;
        while (left is not null)
        {
            await Parallel.ForEachAsync(
                PagesAsync(left.Value, rest => left = rest, stop),
                new ParallelOptions { MaxDegreeOfParallelism = PagesAtOnce, CancellationToken = stop },
                async (page, token) =>
                {
                    await WriteAsync(page.Rows, page.Target, isEmpty, token);
                    _ = Interlocked.Add(ref _compared, page.Rows.Kvs.Count);
                    shown();
                });

            var begun = time.GetTimestamp();
            while (await ChangeAsync(watch, stop) && time.GetElapsedTime(begun) < _round)
            {
                shown();
            }
        }
    }

    /// <summary>Reads one page after the other until it is time for what changed.</summary>
    private async IAsyncEnumerable<(RangeResponse Rows, EtcdRange Target)> PagesAsync(
        EtcdRange first, Action<EtcdRange?> rests, [EnumeratorCancellation] CancellationToken stop)
    {
        var begun = time.GetTimestamp();
        for (var left = (EtcdRange?)first; left is { } part && time.GetElapsedTime(begun) < _round;)
        {
            var page = await _there.ReadAsync(part, stop);
            left = EtcdPages.Behind(part, page);
            rests(left);
            yield return (page, plan.TargetOf(part, left));
        }
    }

    /// <summary>Does again what changed.</summary>
    /// <returns>Whether there was anything.</returns>
    internal async Task<bool> ChangeAsync(EtcdWatch watch, CancellationToken stop)
    {
        var rows = new Dictionary<ByteString, KeyValue?>();
        var (bytes, reached) = (0L, Reached);
        while (rows.Count < MostChanges && bytes < MostBytes && watch.Answers.TryRead(out var answer))
        {
            foreach (var change in answer.Events)
            {
                if (plan.Source.Has(change.Kv.Key))
                {
                    rows[plan.KeyOf(change.Kv.Key)] = change.Type == Event.Types.EventType.Delete ? null : change.Kv;
                    bytes += change.Kv.Value.Length;
                }
            }

            reached = answer.Events[^1].Kv.ModRevision - (answer.Fragment ? 1 : 0);
        }

        if (rows.Count > 0)
        {
            Remember(rows.Keys);
            await writer.WriteAsync(rows, stop);
        }

        var any = reached > Reached;
        Reached = Math.Max(Reached, reached);
        return any;
    }

    /// <summary>Begins at a revision.</summary>
    internal void Begin(long revision) => Reached = revision;

    /// <summary>Whether both have as many rows, as far as that tells anything.</summary>
    /// <param name="refused">How many rows could not be written.</param>
    /// <param name="stop">Gives up.</param>
    /// <returns>Null when etcd has compacted the revision meanwhile.</returns>
    internal async Task<(long There, long Here)?> CountAsync(long refused, CancellationToken stop)
    {
        try
        {
            var there = (await _there.CountAsync(plan.Source, Reached, stop)).Count;
            return (there, plan.Others == OtherRows.Keep || refused > 0 ? there : (await _here.CountAsync(plan.Target, 0, stop)).Count);
        }
        catch (RpcException compacted) when (compacted.StatusCode == StatusCode.OutOfRange)
        {
            return null;
        }
    }

    /// <summary>How many rows there are to copy.</summary>
    internal Task<RangeResponse> CountThereAsync(CancellationToken stop) => _there.CountAsync(plan.Source, 0, stop);

    /// <summary>etcd's newest revision, and its cluster's id.</summary>
    internal Task<ResponseHeader> LookThereAsync(CancellationToken stop) => _there.LookAsync(plan.Source, stop);

    /// <summary>The newest revision here, and this cluster's id.</summary>
    internal Task<ResponseHeader> LookHereAsync(CancellationToken stop) => _here.LookAsync(plan.Target, stop);

    private async Task WriteAsync(RangeResponse page, EtcdRange part, bool isEmpty, CancellationToken stop)
    {
        var rows = page.Kvs.ToDictionary(row => plan.KeyOf(row.Key), static row => (KeyValue?)row);
        Remember(rows.Keys);
        await leases.MakeAsync(page.Kvs.Where(static row => row.Lease > 0).Select(static row => row.Lease).Distinct(), stop);
        for (var left = isEmpty ? null : (EtcdRange?)part; left is { } range;)
        {
            var here = await _here.ReadAsync(range, stop);
            foreach (var row in here.Kvs)
            {
                if (!rows.TryGetValue(row.Key, out var there))
                {
                    if (IsToGo(row))
                    {
                        rows[row.Key] = null;
                    }
                }
                else if (there!.Value == row.Value && (leases.Has(there.Lease) ? there.Lease : 0) == row.Lease)
                {
                    _ = rows.Remove(row.Key);
                }
            }

            left = EtcdPages.Behind(range, here);
        }

        await writer.WriteAsync(rows, stop);
    }

    private static ulong HashOf(ByteString key) => BitConverter.ToUInt64(SHA256.HashData(key.Span));

    private void Remember(IEnumerable<ByteString> keys)
    {
        var hashes = keys.Select(HashOf).ToList();
        lock (_copied)
        {
            _copied.UnionWith(hashes);
        }
    }

    /// <summary>Whether a row that etcd does not have is deleted. Unless this import copied it, nobody can tell whether an earlier import left it or somebody else wrote it.</summary>
    private bool IsToGo(KeyValue row)
    {
        lock (_copied)
        {
            if (_copied.Contains(HashOf(row.Key)))
            {
                return true;
            }
        }

        if (plan.Others is null)
        {
            throw new EtcdException(
                ExitCodes.Refused,
                "other-rows",
                $"there is a row '{RowText.Escaped(row.Key.ToStringUtf8())}' here that etcd does not have",
                "With '--others delete' such rows are deleted: an interrupted import leaves some. With '--others keep' they stay.");
        }

        if (plan.Others == OtherRows.Keep)
        {
            _ = Interlocked.Increment(ref _others);
        }

        return plan.Others == OtherRows.Delete;
    }
}
