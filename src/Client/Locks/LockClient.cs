using System.Net;
using System.Runtime.CompilerServices;

namespace RaftCluster.Client;

/// <summary>Locks: <c>/v1/locks</c>. At most one holds a lock at a time; who was taken for dead is fenced off.</summary>
public class LockClient
{
    private static readonly TimeSpan _farewell = TimeSpan.FromSeconds(1);

    private readonly Dispatcher _dispatcher;
    private readonly Requests _requests;

    /// <summary>For a substitute in tests, which overrides what they call.</summary>
    protected LockClient() => (_dispatcher, _requests, Leases) = (null!, null!, null!);

    internal LockClient(Dispatcher dispatcher, Requests requests, LeaseClient leases) =>
        (_dispatcher, _requests, Leases) = (dispatcher, requests, leases);

    internal LeaseClient Leases { get; }

    /// <summary>Acquires a lock, and holds it until the handle is disposed of. Whoever waits is served in the order of coming.</summary>
    /// <param name="name">The lock's name: 1 to 1,024 bytes of UTF-8.</param>
    /// <param name="options">For how long, and as whom.</param>
    /// <param name="cancellation">Gives up the wait, and the place in the queue. The holding ends with the handle alone.</param>
    /// <exception cref="LockHeldException"><see cref="LockOptions.Wait"/> is over, and another holds it.</exception>
    /// <example>
    /// <code>
    /// await using var held = await client.Locks.AcquireAsync("jobs/nightly");
    /// // Only who holds the lock gets through with its fence, even if this process is paused for longer than the lock lives.
    /// await client.PutAsync("jobs/nightly/state", "running"u8.ToArray(), new() { Fences = [held.Fence] }, held.Lost);
    /// </code>
    /// </example>
    public virtual async Task<LockHandle> AcquireAsync(
        string name, LockOptions? options = null, CancellationToken cancellation = default) =>
        await AcquiringAsync(name, options ?? new LockOptions(), Timeout.InfiniteTimeSpan, cancellation) switch
        {
            LockResult.Acquired acquired => acquired.Handle,
            LockResult.Held held => throw new LockHeldException(name, held),
            var other => throw new InvalidOperationException($"no such result: {other}"),
        };

    /// <summary>As <see cref="AcquireAsync"/>, but says by its result that another holds it; waits only when told to.</summary>
    /// <param name="name">The lock's name: 1 to 1,024 bytes of UTF-8.</param>
    /// <param name="options">For how long, and as whom.</param>
    /// <param name="cancellation">Gives up the wait, and the place in the queue. The holding ends with the handle alone.</param>
    public virtual Task<LockResult> TryAcquireAsync(
        string name, LockOptions? options = null, CancellationToken cancellation = default) =>
        AcquiringAsync(name, options ?? new LockOptions(), TimeSpan.Zero, cancellation);

    /// <summary>What is known of a lock; null when there is nothing: no holder, no waiter, no guard.</summary>
    /// <param name="name">The lock's name.</param>
    /// <param name="options">How fresh.</param>
    /// <param name="cancellation">Gives up.</param>
    public virtual async Task<LockStatus?> GetAsync(
        string name, ReadOptions? options = null, CancellationToken cancellation = default)
    {
        var answer = await _dispatcher.SendAsync(
            _requests.Read("lock.get", LockTarget.Of(name), options ?? ReadOptions.Default), cancellation);
        if (answer.Status is HttpStatusCode.NotFound)
        {
            return null;
        }

        var body = Requests.Body(answer, ClientJson.Default.LockBody);
        return new LockStatus(body.Name, body.Owner, body.Fence, body.Lease, body.Since, body.Guard ?? [], body.Waiters ?? []);
    }

    /// <summary>All locks that are held, and those that guard rows while nobody holds them, by name.</summary>
    /// <param name="prefix">How their names begin; empty for all.</param>
    /// <param name="options">How fresh.</param>
    /// <param name="cancellation">Gives up.</param>
    public virtual async IAsyncEnumerable<ListedLock> ListAsync(
        string prefix = "", ReadOptions? options = null, [EnumeratorCancellation] CancellationToken cancellation = default)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        for (string? start = ""; start is not null;)
        {
            var target = $"/v1/locks?prefix={Uri.EscapeDataString(prefix)}" + (start.Length == 0 ? "" : $"&start={Uri.EscapeDataString(start)}");
            var answer = await _dispatcher.SendAsync(_requests.Read("lock.list", target, options ?? ReadOptions.Default), cancellation);
            var page = Requests.Body(answer, ClientJson.Default.LocksBody);
            foreach (var found in page.Items ?? throw Requests.Malformed("a list of locks"))
            {
                yield return found;
            }

            start = page.Next;
        }
    }

    /// <summary>Ends somebody's hold on a lock, or wait for it. One's own ends by disposing of the handle.</summary>
    /// <param name="name">The lock's name.</param>
    /// <param name="release">Whose.</param>
    /// <param name="cancellation">Gives up.</param>
    /// <returns>Whether it was so: false when that hold had ended before.</returns>
    public virtual Task<bool> ReleaseAsync(
        string name, LockRelease release, CancellationToken cancellation = default) =>
        ReleaseAsync(name, release, session: null, cancellation);

    /// <summary>Releases a lock only in the history of a session token: a restore gives fences out again.</summary>
    internal async Task<bool> ReleaseAsync(
        string name, LockRelease release, string? session, CancellationToken cancellation)
    {
        ArgumentNullException.ThrowIfNull(release);
        var target = LockTarget.Release(name, release);
        var call = _requests.Write("lock.release", HttpMethod.Delete, target, default, new WriteOptions { Patience = release.Patience });
        try
        {
            var answer = await _dispatcher.SendAsync(call with { Session = session }, cancellation);
            return answer.Status is not HttpStatusCode.NotFound;
        }
        catch (RaftClusterException another)
            when (another.Problem?.Status is (int)HttpStatusCode.Conflict || SessionKeeper.IsRefused(another.Problem))
        {
            return false;
        }
    }

    private async Task<LockResult> AcquiringAsync(
        string name, LockOptions options, TimeSpan defaultWait, CancellationToken cancellation)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(options.TimeToLive, TimeSpan.Zero);
        var owner = options.Owner ?? LockOwner.New();
        var acquisition = new LockAcquisition(_dispatcher, _requests, Leases, name, owner, options, options.Wait ?? defaultWait);
        try
        {
            var result = await acquisition.RunAsync(cancellation);
            return result is LockAcquisition.Granted granted
                ? new LockResult.Acquired(new LockHandle(
                    this, _requests.FenceOf(name, granted.Fence, granted.Session), owner, options.TimeToLive, granted))
                : (LockResult)((LockAcquisition.Taken)result).By;
        }
        catch (Exception) when (options.Owner is null)
        {
            // It may be granted for all that, now or later. Nobody else has this name, so nobody is robbed by its release.
            if (!await ForgetAsync(name, owner, _farewell))
            {
                // Leaving a silent node takes longer than the caller should wait, and others wait behind this owner.
                _ = ForgetAsync(name, owner, timeout: null);
            }

            throw;
        }
    }

    /// <returns>False when no node has responded, so the owner may stay until its time to live ends.</returns>
    private async Task<bool> ForgetAsync(string name, string owner, TimeSpan? timeout)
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
