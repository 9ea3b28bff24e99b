using System.Collections.Concurrent;
using Grpc.Core;
using RaftCluster.Cli.EtcdMessages;

namespace RaftCluster.Cli;

/// <summary>
/// Mirrors etcd's leases in the target cluster, with the same ids. Their clients renew them in etcd, and the import
/// renews the copies until the clients switch over. A lease that ends in etcd is revoked in the target.
/// </summary>
/// <param name="source">The etcd cluster.</param>
/// <param name="target">The target cluster.</param>
/// <param name="time">The clock.</param>
internal sealed class EtcdLeases(EtcdNodes source, EtcdNodes target, TimeProvider time)
{
    private const int MaxConcurrency = 16;

    /// <summary>How often to check for leases to renew. The shortest leases last two seconds.</summary>
    private static readonly TimeSpan _period = TimeSpan.FromMilliseconds(250);

    private readonly ConcurrentDictionary<long, MirroredLease> _mirrored = new();
    private long _lost;

    internal int Count => _mirrored.Count;

    /// <summary>The number of leases that expired in the target, with their rows, while still alive in etcd.</summary>
    internal long Lost => Volatile.Read(ref _lost);

    internal bool Has(long id) => _mirrored.ContainsKey(id);

    /// <summary>Grants and revokes leases in the target to match etcd.</summary>
    internal async Task CopyAsync(CancellationToken stop)
    {
        var inEtcd = await source.CallAsync(
            (invoker, options) => new Lease.LeaseClient(invoker).LeaseLeasesAsync(new LeaseLeasesRequest(), options),
            stop
        );
        var ids = inEtcd.Leases.Select(static lease => lease.ID).ToHashSet();
        await GrantMissingAsync(ids, stop);
        await ForEachAsync(
            _mirrored.Keys.Where(id => !ids.Contains(id)),
            async (id, token) =>
            {
                _ = _mirrored.TryRemove(id, out _);
                try
                {
                    _ = await target.CallAsync(
                        (invoker, options) =>
                            new Lease.LeaseClient(invoker).LeaseRevokeAsync(
                                new LeaseRevokeRequest { ID = id },
                                options
                            ),
                        token
                    );
                }
                catch (RpcException gone) when (gone.StatusCode == StatusCode.NotFound)
                {
                    // It ended by itself.
                }
            },
            stop
        );
    }

    /// <summary>Grants those of the given leases that exist in etcd but not yet in the target.</summary>
    internal Task GrantMissingAsync(IEnumerable<long> ids, CancellationToken stop) =>
        ForEachAsync(
            ids.Where(id => !Has(id)),
            async (id, token) =>
            {
                var inEtcd = await source.CallAsync(
                    (invoker, options) =>
                        new Lease.LeaseClient(invoker).LeaseTimeToLiveAsync(
                            new LeaseTimeToLiveRequest { ID = id },
                            options
                        ),
                    token
                );
                if (inEtcd.TTL < 0 || inEtcd.GrantedTTL <= 0)
                {
                    return; // The lease has ended in etcd, which is about to delete its rows.
                }

                try
                {
                    var request = new LeaseGrantRequest { ID = id, TTL = inEtcd.GrantedTTL };
                    _ = await target.CallAsync(
                        (invoker, options) => new Lease.LeaseClient(invoker).LeaseGrantAsync(request, options),
                        token
                    );
                }
                catch (RpcException known)
                    when (known.StatusCode == StatusCode.FailedPrecondition
                        && known.Status.Detail.Contains("lease already exists", StringComparison.Ordinal)
                    )
                {
                    // An earlier import created it, or this one did and lost the response.
                }

                _mirrored[id] = new MirroredLease(TimeSpan.FromSeconds(inEtcd.GrantedTTL), RenewedAt: 0);
            },
            stop
        );

    internal async Task RenewLoopAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            try
            {
                await RenewAsync(renewAll: false, stop);
            }
            catch (Exception failed) when (failed is RpcException or EtcdException or OperationCanceledException)
            {
                // The next round is soon, and will notice any lease that expired meanwhile.
                target.MoveToNextNode();
            }

            await Task.Delay(_period, time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>
    /// Renews the mirrored leases that are due, which is after a third of their TTL. Counts those that have already
    /// expired as <see cref="Lost"/>.
    /// </summary>
    /// <param name="renewAll">Whether to renew all leases, due or not.</param>
    /// <param name="stop">Cancels the call.</param>
    internal async Task RenewAsync(bool renewAll, CancellationToken stop)
    {
        var due = _mirrored
            .Where(lease => renewAll || lease.Value.IsDue(time))
            .Select(static lease => lease.Key)
            .ToList();
        if (due.Count == 0)
        {
            return;
        }

        using var stream = await target.OpenAsync(
            (invoker, options) => new Lease.LeaseClient(invoker).LeaseKeepAlive(options),
            stop
        );
        // Send while reading the responses, so that neither side blocks on a full buffer.
        var sending = SendAsync(stream.RequestStream, due, stop);
        while (await stream.ResponseStream.MoveNext(stop))
        {
            var response = stream.ResponseStream.Current;
            // A response without a TTL means that the lease no longer exists in the target.
            if (response.TTL > 0)
            {
                if (_mirrored.TryGetValue(response.ID, out var mirrored))
                {
                    _ = _mirrored.TryUpdate(response.ID, mirrored with { RenewedAt = time.GetTimestamp() }, mirrored);
                }
            }
            else if (_mirrored.TryRemove(response.ID, out _))
            {
                _ = Interlocked.Increment(ref _lost);
            }
        }

        await sending;
    }

    private static async Task SendAsync(
        IClientStreamWriter<LeaseKeepAliveRequest> stream,
        List<long> ids,
        CancellationToken stop
    )
    {
        foreach (var id in ids)
        {
            await stream.WriteAsync(new LeaseKeepAliveRequest { ID = id }, stop);
        }

        await stream.CompleteAsync();
    }

    private static Task ForEachAsync(
        IEnumerable<long> ids,
        Func<long, CancellationToken, ValueTask> body,
        CancellationToken stop
    ) =>
        Parallel.ForEachAsync(
            ids.ToList(),
            new ParallelOptions { MaxDegreeOfParallelism = MaxConcurrency, CancellationToken = stop },
            body
        );

    /// <summary>A mirrored lease.</summary>
    /// <param name="Ttl">How long it lasts without a keep-alive.</param>
    /// <param name="RenewedAt">When it was renewed last; 0 for not yet.</param>
    private readonly record struct MirroredLease(TimeSpan Ttl, long RenewedAt)
    {
        internal bool IsDue(TimeProvider time) => RenewedAt == 0 || time.GetElapsedTime(RenewedAt) >= Ttl / 3;
    }
}
