using Google.Protobuf;
using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Rows;
using RaftCluster.Node.Features.Etcd.Watches;
using RaftCluster.Node.Features.Etcd.Wire;

namespace RaftCluster.Node.Features.Etcd.Elections;

/// <summary>
/// etcd's <c>Election</c> service, which is compatible with <c>etcdctl elect</c>. It elects a leader among clients, and
/// has nothing to do with Raft's elections.
/// </summary>
/// <param name="claims">
/// The claims to an election's name. Each is a row on a candidate's lease, and the oldest one leads.
/// </param>
internal sealed class ElectionService(
    ChangeHub feeds,
    TimeProvider time,
    EtcdHeaders headers,
    Claims claims,
    RangeService rows
)
{
    /// <summary>
    /// Creates a claim, and waits until it is the oldest. The response's key and revision identify the claim in later
    /// calls.
    /// </summary>
    public async ValueTask<Reply> CampaignAsync(EtcdCall call, CampaignRequest request)
    {
        var (claim, rejection) = await claims.AcquireAsync(call, request.Name, request.Lease, request.Value);
        return claim is null
            ? rejection!
            : Reply.Of(
                new CampaignResponse
                {
                    Header = claim.Header,
                    Leader = new LeaderKey
                    {
                        Name = request.Name,
                        Key = claim.Key,
                        Rev = claim.Created,
                        Lease = claim.Lease,
                    },
                }
            );
    }

    /// <summary>
    /// Sets a new value for the leader, if its claim still exists. <c>IfHeld</c> checks that: the key's row must still
    /// be the one that was created at the revision <c>Rev</c>.
    /// </summary>
    public async ValueTask<Reply> ProclaimAsync(EtcdCall call, ProclaimRequest request)
    {
        if (request.Leader is not { } leader)
        {
            return EtcdStatus.LeaderMissing;
        }

        var (response, rejection) = await claims.TransactAsync(
            call,
            Claims.IfHeld(leader.Key, leader.Rev, Claims.Put(leader.Key, leader.Lease, request.Value))
        );
        if (response is null)
        {
            return rejection!;
        }

        if (response.Succeeded)
        {
            return Reply.Of(new ProclaimResponse { Header = response.Header });
        }

        return EtcdStatus.NotElected;
    }

    /// <summary>Removes the leader's claim, so that the next candidate leads.</summary>
    public async ValueTask<Reply> ResignAsync(EtcdCall call, ResignRequest request)
    {
        if (request.Leader is not { } leader)
        {
            return EtcdStatus.LeaderMissing;
        }

        // Releasing a claim is exempt from the caller's rate limits. But a resignation deletes whatever key it names,
        // so AdmitRelease treats it as an ordinary write unless that key is a real claim.
        if (Claims.AdmitRelease(call, leader.Key) is { } limited)
        {
            return limited;
        }

        var (response, rejection) = await claims.TransactAsync(
            call,
            Claims.IfHeld(
                leader.Key,
                leader.Rev,
                new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = leader.Key } }
            )
        );
        // This succeeds even if the claim was gone already.
        return response is null ? rejection! : Reply.Of(new ResignResponse { Header = response.Header });
    }

    public async ValueTask<Reply> LeaderAsync(EtcdCall call, LeaderRequest request)
    {
        var (response, rejection) = await FindAsync(call, request);
        if (response is null)
        {
            return rejection!;
        }

        if (response.Kv is null)
        {
            return EtcdStatus.NobodyElected;
        }

        return Reply.Of(response);
    }

    /// <summary>Streams each new leader, and each new value of it, until the client leaves.</summary>
    public async ValueTask<EtcdStatus> ObserveAsync(EtcdCall call, IEtcdStream stream)
    {
        var (request, error) = await stream.ReadAsync(LeaderRequest.Parser, call.Aborted);
        if (request is null)
        {
            return error ?? EtcdStatus.NoMessage;
        }

        // The budget reserves memory for the rows that are being sent.
        var budget = call.NewBudget();
        // This aborts the call if the client stops reading.
        await using var stallTimer = stream.AbortWhenStalled(time);
        try
        {
            // Each round sends the current leader, and follows it until its claim is deleted.
            while (!feeds.IsStopping)
            {
                var (key, revision, rejection) = await SendCurrentLeaderAsync(call, stream, request, budget);
                if (rejection is null && key is not null)
                {
                    rejection = await FollowAsync(call, stream, key, revision, budget);
                }

                if (rejection is not null)
                {
                    return rejection;
                }

                budget.Release();
            }

            return EtcdStatus.Stopped;
        }
        finally
        {
            budget.Release();
        }
    }

    /// <summary>
    /// Sends the current leader, or waits until there is one. It returns a copy of the key and not the row, so that a
    /// long value does not stay in memory while the leader is followed.
    /// </summary>
    /// <returns>
    /// The leader's key and the revision at which it was sent; or the status that ends the stream. With neither, the
    /// caller must search again.
    /// </returns>
    private async ValueTask<(ByteString? Key, long Revision, EtcdStatus? Rejection)> SendCurrentLeaderAsync(
        EtcdCall call,
        IEtcdStream stream,
        LeaderRequest request,
        ResponseMeter budget
    )
    {
        var (found, rejection) = await FindAsync(call, request);
        if (found is null)
        {
            return (Key: null, Revision: 0, rejection);
        }

        var row = found.Kv;
        var revision = found.Header.Revision;
        if (row is not null)
        {
            rejection = budget.Charge(ResponseMeter.SizeOf(row)) ?? await SendAsync(call, stream, row, revision);
            return (ByteString.CopyFrom(row.Key.Span), revision, rejection);
        }

        // There is no candidate. The first one to write its claim is the leader.
        using var changes = new ChangeWaiter(feeds, Claims.KeysOf(request.Name), revision + 1, budget);
        while (row is null && await changes.NextAsync(call.Aborted) is { Count: > 0 } events)
        {
            row = events.Find(static change => change.Type == Event.Types.EventType.Put)?.Kv;
        }

        if (row is null)
        {
            // The wait has ended without events: their history was compacted, or the node stops. The caller starts
            // over.
            return (Key: null, Revision: 0, Rejection: null);
        }

        var key = ByteString.CopyFrom(row.Key.Span);
        return (key, row.ModRevision, await SendAsync(call, stream, row, row.ModRevision));
    }

    /// <summary>
    /// Sends the leader's row to an observer, unless the observer's token was revoked or may no longer read it.
    /// </summary>
    /// <returns>The status that ends the stream; null to continue.</returns>
    private async ValueTask<EtcdStatus?> SendAsync(EtcdCall call, IEtcdStream stream, KeyValue row, long revision)
    {
        if (!call.TryFindCurrentCaller(out var currentCaller))
        {
            return EtcdStatus.InvalidToken;
        }

        call.Caller = currentCaller;
        // A range with an empty end is a single key.
        if (call.CheckRead(KeyRanges.Of(row.Key, ByteString.Empty)) is { } denied)
        {
            return denied;
        }

        await stream.WriteAsync(new LeaderResponse { Header = headers.At(revision), Kv = row });
        return null;
    }

    /// <summary>Sends a leader's new values until its claim is deleted.</summary>
    /// <returns>The status that ends the stream; null to continue.</returns>
    private async ValueTask<EtcdStatus?> FollowAsync(
        EtcdCall call,
        IEtcdStream stream,
        ByteString key,
        long revision,
        ResponseMeter budget
    )
    {
        using var changes = new ChangeWaiter(feeds, new WatchCreateRequest { Key = key }, revision + 1, budget);
        while (await changes.NextAsync(call.Aborted) is { Count: > 0 } events)
        {
            foreach (var change in events)
            {
                if (change.Type == Event.Types.EventType.Delete)
                {
                    return null;
                }

                if (await SendAsync(call, stream, change.Kv, change.Kv.ModRevision) is { } rejection)
                {
                    return rejection;
                }
            }

            // The next wait releases their memory budget, so drop the events now.
            events.Clear();
        }

        // The wait has ended without events: their history was compacted, or the node stops. The caller starts over.

        return null;
    }

    /// <summary>Finds the oldest claim; a response without a row when there is none.</summary>
    private async ValueTask<(LeaderResponse? Response, EtcdStatus? Rejection)> FindAsync(
        EtcdCall call,
        LeaderRequest request
    )
    {
        var keys = Claims.KeysOf(request.Name);
        // A step is an internal request with its own timeout, whose response is not sent to the client.
        var reply = await call.StepAsync(step =>
            rows.RangeAsync(
                step,
                new RangeRequest
                {
                    Key = keys.Key,
                    RangeEnd = keys.RangeEnd,
                    Limit = 1,
                    SortTarget = RangeRequest.Types.SortTarget.Create,
                    SortOrder = RangeRequest.Types.SortOrder.Ascend,
                }
            )
        );
        return reply.Message is RangeResponse range
            ? (new LeaderResponse { Header = range.Header, Kv = range.Kvs.Count > 0 ? range.Kvs[0] : null }, null)
            : (null, reply.Status);
    }
}
