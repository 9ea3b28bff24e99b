using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Leases;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;

namespace RaftCluster.Node.Features.Etcd.Leases;

/// <summary>
/// etcd's <c>LeaseKeepAlive</c>. A client sends the renewals of all its leases on one stream. Those that have arrived
/// form a batch, which needs one call to the leader and one confirmation by a majority. So the round trip between the
/// nodes does not limit the number of a client's leases.
/// </summary>
/// <remarks>
/// A follower forwards a batch as one message, with two fields that etcd does not have: <c>MoreIds</c> in the request,
/// and <c>MoreTtls</c> in the response. For the leases 7, 8 and 9 it sends ID = 7 and MoreIds = [8, 9]. The response
/// may cover only a prefix of the batch: if 9 is rejected, it has the TTLs of 7 and 8. The rest is sent again,
/// which gets the error for 9.
/// </remarks>
internal sealed class LeaseRenewals(NodeServices api, EtcdHeaders headers)
{
    private const int MaxBatch = 4096;

    private static readonly LeaderMethod _method = new(
        "Lease/LeaseKeepAlive",
        LeaseKeepAliveResponse.Parser,
        IsRepeatable: true
    );

    /// <summary>
    /// Keeps leases alive until the client ends the stream. It responds in the order of the requests.
    /// </summary>
    public async ValueTask<EtcdStatus> KeepAliveAsync(EtcdCall call, IEtcdStream stream)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(call.Aborted);
        var period = TimeSpan.FromMilliseconds(500);
        var timeWithoutLeader = TimeSpan.Zero;

        // A client that requires a leader must learn in time that it has to switch nodes, even while it sends nothing.
        await using var timer = call.NeedsLeader ? api.Time.CreateTimer(CheckLeader, null, period, period) : null;
        try
        {
            return await (
                call.IsForwarded
                    ? ServeFollowerAsync(call, stream, end.Token)
                    : ServeClientAsync(call, stream, end.Token)
            );
        }
        catch (OperationCanceledException) when (end.IsCancellationRequested && !call.Aborted.IsCancellationRequested)
        {
            // The client has not left, so CheckLeader has ended the stream.
            return EtcdStatus.NoLeader;
        }

        void CheckLeader(object? state)
        {
            timeWithoutLeader = api.Consensus.Leadership.Leader is null ? timeWithoutLeader + period : TimeSpan.Zero;
            if (timeWithoutLeader >= EtcdLimits.MaxLeaderless)
            {
                end.Cancel();
            }
        }
    }

    /// <summary>Renews leases in their order, up to the first one that is rejected.</summary>
    /// <returns>The TTLs of at least the first lease, or why that one is rejected.</returns>
    public ValueTask<Reply> RenewAsync(EtcdCall call, IReadOnlyList<long> ids)
    {
        // A stream lasts long, so each batch checks the token again. The caller is null if no token was needed.
        var authorizedAt = AccessMark.Of(api.Store.Applied);
        if (!call.TryFindCurrentCaller(out var caller))
        {
            return new(EtcdStatus.InvalidToken);
        }

        call.Caller = caller;
        if (caller?.Require(Capability.Leases) is not null)
        {
            return new(EtcdStatus.PermissionDenied);
        }

        // Each batch is a request (step) with its own timeout.
        return call.StepAsync(step =>
        {
            step.AuthorizedAt = authorizedAt;
            step.ForwardAs(_method, new LeaseKeepAliveRequest { ID = ids[0], MoreIds = { ids.Skip(1) } });
            return LeaderCalls.RunOnLeaderAsync(step, () => RenewPermittedAsync(step, ids), isRenewal: true);
        });
    }

    // Without a request and an error, the client has ended the stream.
    private static async Task<(LeaseKeepAliveRequest? Request, EtcdStatus? Error)> ReadAsync(
        EtcdCall call,
        IEtcdStream stream,
        CancellationToken stop
    )
    {
        var (request, error) = await stream.ReadAsync(LeaseKeepAliveRequest.Parser, stop);
        if (request is not null)
        {
            // A caller that exceeds its rate limit is slowed down rather than rejected.
            await (call.Account?.PaceRenewalAsync(stop) ?? Task.CompletedTask);
        }

        return (request, error);
    }

    // Serves a call that a follower has forwarded. Its message is a batch already, and gets one response.
    private async Task<EtcdStatus> ServeFollowerAsync(EtcdCall call, IEtcdStream stream, CancellationToken end)
    {
        while (true)
        {
            var (request, error) = await ReadAsync(call, stream, end);
            if (request is null)
            {
                return error ?? EtcdStatus.Ok;
            }

            // A call from a real follower has no rate-limit account here, because the follower has charged it. A call
            // with an account comes from a client that poses as a follower. Ignore its MoreIds, which would evade its
            // limit.
            var maxMoreIds = call.Account is null ? MaxBatch - 1 : 0;
            var more = request.MoreIds.Take(maxMoreIds);
            var reply = await RenewAsync(call, [request.ID, .. more]);
            if (reply.Message is not { } response)
            {
                return reply.Status;
            }

            await stream.WriteAsync(response);
        }
    }

    // Serves a client's own stream. One read, next, is always in progress, also while a batch is being renewed.
    private async Task<EtcdStatus> ServeClientAsync(EtcdCall call, IEtcdStream stream, CancellationToken end)
    {
        using var reading = CancellationTokenSource.CreateLinkedTokenSource(end);
        var next = ReadAsync(call, stream, reading.Token);
        try
        {
            // Wait for a request. Without one, the stream has ended.
            while (await next is (not null, _))
            {
                // Take that request and all that have arrived behind it, and wait for no more.
                var batch = new List<long>();
                while (batch.Count < MaxBatch && next.IsCompletedSuccessfully && await next is ({ } request, _))
                {
                    batch.Add(request.ID);
                    next = ReadAsync(call, stream, reading.Token);
                }

                if (await RespondAsync(call, stream, batch) is { } rejection)
                {
                    return rejection;
                }
            }

            return (await next).Error ?? EtcdStatus.Ok;
        }
        finally
        {
            // The server can't end a call while a read of its request is open.
            await reading.CancelAsync();
            await ((Task)next).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Renews a batch, and sends a response for each renewal.</summary>
    /// <returns>The first rejection, which ends the stream; null if there is none.</returns>
    private async Task<EtcdStatus?> RespondAsync(EtcdCall call, IEtcdStream stream, List<long> batch)
    {
        for (var answered = 0; answered < batch.Count; )
        {
            var reply = await RenewAsync(call, batch[answered..]);
            if (reply.Message is not LeaseKeepAliveResponse renewed)
            {
                return reply.Status;
            }

            foreach (var ttl in renewed.MoreTtls.Prepend(renewed.TTL))
            {
                await stream.WriteAsync(
                    new LeaseKeepAliveResponse
                    {
                        Header = renewed.Header,
                        ID = batch[answered++],
                        TTL = ttl,
                    }
                );
            }
        }

        return null;
    }

    private async ValueTask<Reply> RenewPermittedAsync(EtcdCall step, IReadOnlyList<long> ids)
    {
        // A caller that is limited to some rows must not keep other rows alive through their lease. Only a leader that
        // has loaded the leases is sure to have those rows, without waiting for the entry that is being applied.
        if (step.Caller?.AsWriter() is { IsLimited: true } && !await LeaseRequests.LeadsAsync(api, step.Deadline.Token))
        {
            return LeaderCalls.ForwardToLeader;
        }

        // Renew the leases up to the first one that the caller may not use. If that is the very first, reject the call.
        Problem? denied = null;
        long[] permitted =
        [
            .. ids.TakeWhile(id => (denied = RequestAccess.CheckLeaseUse(step, LeaseUse.Renew, id)) is null),
        ];
        return permitted.Length == 0 ? EtcdRejections.Of(denied!) : await RenewOnLeaderAsync(step, permitted);
    }

    private async ValueTask<Reply> RenewOnLeaderAsync(EtcdCall step, long[] ids)
    {
        if (
            ids.Select(id => api.Sites.CheckLease(id, isRenewal: true)).OfType<Problem>().FirstOrDefault() is
            { } standby
        )
        {
            return EtcdStatus.Standby(standby.Detail);
        }

        var responses = await LeaseRequests.RenewAsync(api, ids, step.Deadline.Token);
        if (responses.Any(static response => response is LeaseResponse.NotLeader))
        {
            return LeaderCalls.ForwardToLeader;
        }

        // Report the TTLs up to the first lease that was rejected. A TTL of 0 means that the lease has ended.
        long[] ttls =
        [
            .. responses
                .TakeWhile(static response => response is not (LeaseResponse.NoSpace or LeaseResponse.Blocked))
                .Select(static response =>
                    response is LeaseResponse.Alive alive ? EtcdLeaseService.Seconds(alive.Ttl) : 0
                ),
        ];
        if (ttls is not [var first, .. var more])
        {
            return responses[0] is LeaseResponse.Blocked
                ? EtcdRejections.Of(LeaseRequests.RenewalBlocked)
                : EtcdStatus.NoSpace;
        }

        return Reply.Of(
            new LeaseKeepAliveResponse
            {
                Header = headers.At(api.Store.Applied.Revision),
                ID = ids[0],
                TTL = first,
                MoreTtls = { more },
            }
        );
    }
}
