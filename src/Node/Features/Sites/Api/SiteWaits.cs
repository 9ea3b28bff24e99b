using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Holds a request until this node has the changes that the client's session has seen at other sites (clusters that
/// share tables with this one). So a client reads its own writes even after it has moved to another site.
/// </summary>
/// <remarks>
/// Example: a client writes a row at site B, and then reads it at A. Its session token names that revision of B. The
/// read waits here until replication has brought the revision to A, which <c>sessions.Progress</c> tells.
/// <para>
/// A single task checks all waiting requests. So a token with a forged, unreachable revision delays only its own
/// request.
/// </para>
/// </remarks>
internal sealed class SiteWaits(NodeServices node, SiteSessions sessions)
{
    /// <summary>How soon the watching task notices that all requests have given up.</summary>
    private static readonly TimeSpan _idleCheck = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The least time that is left to serve a request after its wait, unless its whole timeout is shorter.
    /// </summary>
    private static readonly TimeSpan _minTimeLeft = TimeSpan.FromMilliseconds(500);

    private readonly HashSet<Waiter> _waiters = [];
    private bool _isWatching;

    /// <summary>
    /// Whether a request must wait: its session has seen changes of other sites that are missing here, and that may
    /// concern this table. A read with the consistency <c>local</c> never waits.
    /// </summary>
    public bool IsNeeded(RequestContext request, string table) =>
        request.Options is { OtherSites: { } seen } options
        && (options.Consistency != ReadConsistency.Local || request.MayChange)
#if CHAOS
        && !StateMachine.Mutant.Is(
            request.MayChange ? StateMachine.SiteMutants.WriteWithoutSites : StateMachine.SiteMutants.ReadWithoutSites
        )
#endif
        && sessions.Progress is var progress
        && progress.FindMissing(seen.Positions, table) is not null
        // A table that is unknown here may have been made at one of those sites.
        && (progress.IsShared(table) || RequestRouter.Find(node, table) is null);

    /// <summary>
    /// Waits until the missing changes of these tables are here, and deducts that time from the request's timeout
    /// (<c>Options.Wait</c>).
    /// </summary>
    /// <returns>The error; null if the request may go on.</returns>
    public async ValueTask<Problem?> WaitAsync(RequestContext request, IEnumerable<string> tables)
    {
        var options = request.Options;
        var started = node.Time.GetTimestamp();
        var problem = await WaitAsync(request, tables, options.Wait);
        var left = options.Wait - node.Time.GetElapsedTime(started);
        options.Wait = TimeSpan.FromTicks(Math.Max(left.Ticks, Math.Min(options.Wait.Ticks, _minTimeLeft.Ticks)));
        return problem;
    }

    /// <summary>Waits until the missing changes of these tables are here, for at most the given time.</summary>
    /// <returns>The error; null if the request may go on.</returns>
    public async ValueTask<Problem?> WaitAsync(RequestContext request, IEnumerable<string> tables, TimeSpan wait)
    {
        string[] awaited = [.. tables.Where(table => IsNeeded(request, table))];
        if (awaited.Length == 0)
        {
            return null;
        }

        var waiter = new Waiter(request.Options.OtherSites!, awaited);
        using var deadline = Deadline.Start(wait, node);
        using var onShutdown = deadline.ExpireWith(node.Health.Ending);
        using var onAbort = deadline.ExpireWith(request.Aborted);
        Add(waiter);
        await waiter.Task.WaitAsync(deadline.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_waiters)
        {
            _waiters.Remove(waiter);
        }

        if (waiter.FindMissing(sessions.Progress) is not { } site)
        {
            // The caller's credentials may have expired during the wait.
            return request.IsStillAuthorized ? null : Authenticator.NoLongerAuthorized;
        }

        var why = sessions.Progress.Counts(site)
            ? "have not arrived here in time"
            : "are missing here, and stay so while that site is down after its forced failover";
        return new Problem(
            ProblemCode.NotCaughtUp,
            $"the writes that this session has seen {MatchedPhrases.AtSite} {site} {why}; nothing was done. "
                + "To continue without them, start a new session: discard the session token, and send the request "
                + "without Raft-Session. Reads with the consistency local never wait"
        )
        {
            Retryable = true,
        };
    }

    private void Add(Waiter waiter)
    {
        lock (_waiters)
        {
            // Check the new waiter now. The watching task checks only when the progress changes, and may have handled
            // the latest change just before this waiter was added.
            _waiters.Add(waiter);
            waiter.ReleaseIfCovered(sessions.Progress);
            if (_isWatching)
            {
                return;
            }

            _isWatching = true;
        }

        BackgroundTasks.StartJob("session waits", WatchAsync, failed: () => _isWatching = false);
    }

    /// <summary>
    /// Checks the waiters whenever a new revision has changed the progress. It ends when none is left.
    /// </summary>
    private async Task WatchAsync()
    {
        SiteProgress? checkedProgress = null;
        while (true)
        {
            long nextRevision;
            lock (_waiters)
            {
                if (_waiters.Count == 0)
                {
                    _isWatching = false;
                    return;
                }

                nextRevision = node.Store.Applied.Revision + 1;
                if (sessions.Progress is var progress && progress != checkedProgress)
                {
                    checkedProgress = progress;
                    foreach (var waiter in _waiters)
                    {
                        waiter.ReleaseIfCovered(progress);
                    }
                }
            }

            using var pause = Deadline.Start(_idleCheck, node.Time);
            _ = await node.Gate.WaitForRevisionAsync(nextRevision, pause.Token);
        }
    }

    /// <summary>One waiting request. Its task completes once nothing that its session has seen is missing.</summary>
    private sealed class Waiter(OtherSites seen, string[] tables)
        : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        /// <summary>The name of a site whose changes are still missing; null for none.</summary>
        public string? FindMissing(SiteProgress progress)
        {
            foreach (var table in tables)
            {
                if (progress.FindMissing(seen.Positions, table) is { } site)
                {
                    return site;
                }
            }

            return null;
        }

        public void ReleaseIfCovered(SiteProgress progress)
        {
            if (FindMissing(progress) is null)
            {
                TrySetResult();
            }
        }
    }
}
