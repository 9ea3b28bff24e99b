using System.Net;

namespace RaftCluster.Client;

/// <summary>
/// Acquires a lock for one owner. It repeats the request under the same owner name until the lock is granted or the
/// wait times out.
/// </summary>
/// <remarks>
/// Each request waits in the lock's queue at the node. A grant comes with a lease, which the holder must renew in time.
/// So after a grant, this also finds a time from which the lease's TTL can safely be counted.
/// </remarks>
internal sealed class LockAcquisition(
    Dispatcher dispatcher,
    Requests requests,
    LeaseClient leases,
    string name,
    string owner,
    LockOptions options,
    TimeSpan wait
)
{
    /// <summary>
    /// The maximum wait of one request. It is well below the node's limit. It is long, because a waiter can lose its
    /// position in the lock's queue when its request ends.
    /// </summary>
    private static readonly TimeSpan _maxWait = TimeSpan.FromMinutes(30);

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(100);

    /// <summary>The time that a request may take on top of its wait for the lock.</summary>
    private readonly TimeSpan _timeout = Timeouts.Of(options.Patience ?? requests.Timeout);

    internal abstract record Result;

    /// <summary>
    /// The lock was granted. Its lease started no earlier than the timestamp <paramref name="CountedFrom"/>.
    /// </summary>
    internal sealed record Granted(long Fence, long Lease, long CountedFrom) : Result
    {
        /// <summary>
        /// Whether the only request sent created the grant, so that the lease is no older than that request.
        /// </summary>
        internal bool IsNew { get; init; }

        /// <summary>The session token of the response, which names the cluster's history.</summary>
        internal string? Session { get; init; }
    }

    internal sealed record HeldByOther(LockResult.Held By) : Result;

    internal async Task<Result> RunAsync(CancellationToken cancellation)
    {
        try
        {
            return await WaitAsync(cancellation);
        }
        catch (OutcomeUnknownException interrupted)
            when (CallOwner.IsSignOut(interrupted.InnerException as RaftClusterException ?? interrupted))
        {
            // The caller gets no lock either way, and must not take this for a reason to try again as the next user.
            throw CallOwner.SignOutException();
        }
    }

    private async Task<Result> WaitAsync(CancellationToken cancellation)
    {
        var started = dispatcher.Time.GetTimestamp();
        for (var first = true; ; first = false)
        {
            var result = await RequestAsync(RemainingWait(started), first, cancellation);
            if (result is Granted granted)
            {
                // If the grant's lease has ended already, the lock is lost again, and the loop requests it once more.
                if (await ConfirmAsync(granted, cancellation) is { } confirmed)
                {
                    // The user may have changed during the wait. The next one can't release the lock, so it expires.
                    await dispatcher.ThrowIfSignedOutAsync(cancellation);
                    return confirmed;
                }
            }
            else if (RemainingWait(started) == TimeSpan.Zero)
            {
                return result;
            }

            // A node may end a wait early, when it stops or loses its leadership. The same owner keeps its position in
            // the queue meanwhile.
            await BlockingCalls.DelayAsync(_pause, dispatcher.Time, cancellation);
        }
    }

    private TimeSpan RemainingWait(long started)
    {
        var left = wait == Timeout.InfiniteTimeSpan ? _maxWait : wait - dispatcher.Time.GetElapsedTime(started);
        if (left < TimeSpan.Zero)
        {
            return TimeSpan.Zero;
        }

        if (left > _maxWait)
        {
            return _maxWait;
        }

        return left;
    }

    private static TimeSpan Shorter(TimeSpan one, TimeSpan other) => one < other ? one : other;

    /// <summary>Requests the lock once, and waits for it for up to <paramref name="left"/>.</summary>
    private async Task<Result> RequestAsync(TimeSpan left, bool first, CancellationToken cancellation)
    {
        // The request needs no idempotency key: a retry by the same owner gets the same grant.
        var write = new WriteOptions { Idempotency = Idempotency.None, Patience = left + _timeout };
        var call = requests.Write(
            "lock.acquire",
            HttpMethod.Put,
            LockTarget.Acquire(name, owner, options, left),
            body: default,
            write
        ) with
        {
            IsRepeatable = true,
            // The wait is sent in the query. If the dispatcher retries the call, it builds the query again from the
            // call's remaining time, so that the attempts together wait no longer than the caller wants.
            SendsWaitHeader = false,
            TargetWithin = remaining => LockTarget.Acquire(name, owner, options, Shorter(remaining - _timeout, left)),
        };
        try
        {
            var response = await dispatcher.SendAsync(call, cancellation);
            // The dispatcher returns these two as ordinary results, as they are for rows. For a lock they are errors.
            if (response.Status is HttpStatusCode.NotFound or HttpStatusCode.PreconditionFailed)
            {
                throw new RaftClusterException(response.Failure, endpoint: null);
            }

            var body = Requests.Body(response, ClientJson.Default.LockBody, Outcome.Applied);
            return new Granted(
                body.Fence,
                body.Lease ?? throw Requests.Malformed("the lock's lease", Outcome.Applied),
                response.SentAt
            )
            {
                // An owner name that the caller chose may have held the lock before this request.
                IsNew = first && response.Attempts == 1 && options.Owner is null,
                Session = response.Headers.Session,
            };
        }
        catch (RaftClusterException held) when (held.Code is RetryPolicy.HeldCode)
        {
            return new HeldByOther(new LockResult.Held(held.Problem!.Holder, held.Problem.Fence, held.Problem.Since));
        }
    }

    /// <summary>
    /// Returns the grant with a recent, known lease start, or null if its lease has ended. The client can't tell when a
    /// waiter was granted the lock, or how old the lease of an owner that already held it is, so in those cases it
    /// renews the lease.
    /// </summary>
    private async Task<Granted?> ConfirmAsync(Granted granted, CancellationToken cancellation)
    {
        // A new lease needs no renewal, unless the wait has used up a third of its TTL.
        if (granted.IsNew && dispatcher.Time.GetElapsedTime(granted.CountedFrom) < options.TimeToLive / 3)
        {
            return granted;
        }

        var renewedAt = await leases.RenewAsync(granted.Lease, _timeout, granted.Session, cancellation);
        return renewedAt is { } sentAt ? granted with { CountedFrom = sentAt } : null;
    }
}
