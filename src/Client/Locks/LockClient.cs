using System.Net;
using System.Runtime.CompilerServices;

namespace RaftCluster.Client;

/// <summary>
/// Distributed locks (<c>/v1/locks</c>). A lock has at most one holder at a time, and fencing rejects the writes of a
/// former holder that was presumed dead.
/// </summary>
public class LockClient
{
    private static readonly TimeSpan _cleanupTimeout = TimeSpan.FromSeconds(1);

    private readonly Dispatcher _dispatcher;
    private readonly Requests _requests;

    /// <summary>Creates an instance for mocking. A test double must override the members that the test calls.</summary>
    protected LockClient()
    {
        _dispatcher = null!;
        _requests = null!;
        Leases = null!;
    }

    internal LockClient(Dispatcher dispatcher, Requests requests)
    {
        _dispatcher = dispatcher;
        _requests = requests;
        Leases = new LeaseClient(dispatcher, requests);
    }

    internal LeaseClient Leases { get; }

    /// <summary>
    /// Acquires a lock and holds it until the handle is disposed of. Waiters are served in order of arrival.
    /// </summary>
    /// <param name="name">The lock's name: 1 to 1,024 bytes of UTF-8.</param>
    /// <param name="options">The time to live, the wait time and the owner.</param>
    /// <param name="cancellation">Cancels the wait and leaves the queue. It does not release an acquired lock.</param>
    /// <exception cref="LockHeldException">
    /// <see cref="LockOptions.Wait"/> has elapsed and another owner holds the lock.
    /// </exception>
    /// <example>
    /// <code>
    /// await using var held = await client.Locks.AcquireAsync("jobs/nightly");
    /// // The fence rejects this write if the lock has expired, for example during a long pause.
    /// await client.PutAsync("jobs/nightly/state", "running"u8.ToArray(), new() { Fences = [held.Fence] }, held.Lost);
    /// </code>
    /// </example>
    public virtual async Task<LockHandle> AcquireAsync(
        string name,
        LockOptions? options = null,
        CancellationToken cancellation = default
    ) =>
        await ForWork()
            .AcquireCoreAsync(name, options ?? new LockOptions(), Timeout.InfiniteTimeSpan, cancellation) switch
        {
            LockResult.Acquired acquired => acquired.Handle,
            LockResult.Held held => throw new LockHeldException(name, held),
            var other => throw new InvalidOperationException($"unexpected lock result: {other}"),
        };

    /// <summary>
    /// Like <see cref="AcquireAsync"/>, but returns a result instead of throwing if another owner holds the lock. Waits
    /// only if <see cref="LockOptions.Wait"/> is set.
    /// </summary>
    /// <param name="name">The lock's name: 1 to 1,024 bytes of UTF-8.</param>
    /// <param name="options">The time to live, the wait time and the owner.</param>
    /// <param name="cancellation">Cancels the wait and leaves the queue. It does not release an acquired lock.</param>
    public virtual Task<LockResult> TryAcquireAsync(
        string name,
        LockOptions? options = null,
        CancellationToken cancellation = default
    ) => ForWork().AcquireCoreAsync(name, options ?? new LockOptions(), TimeSpan.Zero, cancellation);

    /// <summary>Returns the status of a lock, or null if it has no holder, waiter or guard.</summary>
    /// <param name="name">The lock's name.</param>
    /// <param name="options">The consistency of the read.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual async Task<LockStatus?> GetAsync(
        string name,
        ReadOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        var response = await _dispatcher.SendAsync(
            _requests.Read("lock.get", LockTarget.Of(name), options ?? ReadOptions.Default),
            cancellation
        );
        if (response.Status is HttpStatusCode.NotFound)
        {
            return null;
        }

        var body = Requests.Body(response, ClientJson.Default.LockBody);
        return new LockStatus(
            body.Name,
            body.Owner,
            body.Fence,
            body.Lease,
            body.Since,
            body.Guard ?? [],
            body.Waiters ?? []
        );
    }

    /// <summary>Lists the locks that are held or that guard rows, in order of name.</summary>
    /// <param name="prefix">The name prefix; empty for all locks.</param>
    /// <param name="options">The consistency of the read.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual async IAsyncEnumerable<ListedLock> ListAsync(
        string prefix = "",
        ReadOptions? options = null,
        [EnumeratorCancellation] CancellationToken cancellation = default
    )
    {
        ArgumentNullException.ThrowIfNull(prefix);
        var owner = _dispatcher.GetOwner();
        // Each page names the start of the next one, and the last page names none.
        for (string? start = ""; start is not null; )
        {
            var target =
                $"/v1/locks?prefix={Uri.EscapeDataString(prefix)}"
                + (start.Length == 0 ? "" : $"&start={Uri.EscapeDataString(start)}");
            var response = await _dispatcher.SendAsync(
                _requests.Read("lock.list", target, options ?? ReadOptions.Default) with
                {
                    Owner = owner,
                },
                cancellation
            );
            var page = Requests.Body(response, ClientJson.Default.LocksBody);
            foreach (var found in page.Items ?? throw Requests.Malformed("a list of locks"))
            {
                yield return found;
            }

            start = page.Next;
        }
    }

    /// <summary>
    /// Releases another owner's lock, or removes it from the queue. To release your own lock, dispose of its handle.
    /// </summary>
    /// <param name="name">The lock's name.</param>
    /// <param name="release">Selects the holder or waiter.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>Whether anything was released; false if that hold had already ended.</returns>
    public virtual Task<bool> ReleaseAsync(
        string name,
        LockRelease release,
        CancellationToken cancellation = default
    ) => ReleaseAsync(name, release, session: null, cancellation);

    /// <summary>
    /// Releases a lock. A restored cluster uses fence numbers again, so an old fence could name another client's grant.
    /// A handle therefore passes the session token of its grant, which such a cluster rejects.
    /// </summary>
    internal async Task<bool> ReleaseAsync(
        string name,
        LockRelease release,
        string? session,
        CancellationToken cancellation
    )
    {
        ArgumentNullException.ThrowIfNull(release);
        var target = LockTarget.Release(name, release);
        var call = _requests.Write(
            "lock.release",
            HttpMethod.Delete,
            target,
            body: default,
            new WriteOptions { Patience = release.Patience }
        );
        try
        {
            var response = await _dispatcher.SendAsync(call with { Session = session }, cancellation);
            return response.Status is not HttpStatusCode.NotFound;
        }
        catch (RaftClusterException another)
            when (another.Problem?.Status is (int)HttpStatusCode.Conflict || SessionTracker.IsRejected(another.Problem))
        {
            // The lock has another holder or fence (409), or the cluster was restored. Either way, that hold has ended.
            return false;
        }
    }

    /// <summary>The wait, the renewals and the release of a lock all belong to the user who asked for it.</summary>
    private LockClient ForWork() => new(_dispatcher.ForWork(), _requests);

    private async Task<LockResult> AcquireCoreAsync(
        string name,
        LockOptions options,
        TimeSpan defaultWait,
        CancellationToken cancellation
    )
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(options.TimeToLive, TimeSpan.Zero);
        var owner = options.Owner ?? LockOwner.New();
        var acquisition = new LockAcquisition(
            _dispatcher,
            _requests,
            Leases,
            name,
            owner,
            options,
            options.Wait ?? defaultWait
        );
        try
        {
            var result = await acquisition.RunAsync(cancellation);
            return result is LockAcquisition.Granted granted
                ? new LockResult.Acquired(
                    new LockHandle(
                        this,
                        _requests.FenceOf(name, granted.Fence, granted.Session, _dispatcher.WorkOwner),
                        owner,
                        options.TimeToLive,
                        granted
                    )
                )
                : (LockResult)((LockAcquisition.HeldByOther)result).By;
        }
        catch (Exception) when (options.Owner is null)
        {
            // The lock may still be granted, now or later. The owner name is unique to this call, so releasing it
            // affects nobody else.
            if (!await TryReleaseOwnerAsync(name, owner, _cleanupTimeout))
            {
                // Failing over from a silent node takes longer than the caller should wait, but others queue behind
                // this owner. Continue in the background.
                _ = TryReleaseOwnerAsync(name, owner, timeout: null);
            }

            throw;
        }
    }

    /// <summary>Removes an owner from a lock or its queue. A null timeout means the client's default.</summary>
    /// <returns>False when no node has responded, so the owner may stay until its time to live ends.</returns>
    private async Task<bool> TryReleaseOwnerAsync(string name, string owner, TimeSpan? timeout)
    {
        try
        {
            var release = new LockRelease { Owner = owner, Patience = timeout };
            _ = await ReleaseAsync(name, release, CancellationToken.None);
            return true;
        }
        catch (Exception failed) when (failed is RaftClusterException or ObjectDisposedException)
        {
            return failed is not ClusterUnavailableException and not OutcomeUnknownException;
        }
    }
}
