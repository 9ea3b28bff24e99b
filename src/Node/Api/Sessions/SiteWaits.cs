using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Replication.Sites;

namespace RaftCluster.Node.Api;

/// <summary>
/// Holds a request until this node has what its session has seen at other sites. Waiting asks nothing of the leader or
/// of those sites, and one task watches for all requests, so a forged token costs nobody but its sender.
/// </summary>
internal sealed class SiteWaits(NodeServices node)
{
    /// <summary>How soon the watching task notices that all requests have given up.</summary>
    private static readonly TimeSpan _idleCheck = TimeSpan.FromSeconds(1);

    /// <summary>A request whose rows arrive at the last moment still has this long, if it allowed as much.</summary>
    private static readonly TimeSpan _minTimeLeft = TimeSpan.FromMilliseconds(500);

    private readonly HashSet<Waiter> _waiters = [];
    private bool _isWatching;

    /// <summary>Rejects what means something else at the site from which the session has just come.</summary>
    /// <returns>The error; null if the session's last response came from this site.</returns>
    public static Problem? RejectIfJustArrived(RequestContext request, string what) =>
        request.Options.OtherSites is { Arrival: not null }
            ? Problem.Malformed(
                HeaderNames.Session,
                $"{HeaderNames.Session} is of another site, and {what} holds at one site only; nothing was done"
            )
            : null;

    /// <summary>Whether a request must wait, which a local read never does.</summary>
    public bool IsNeeded(RequestContext request, string table) =>
        request.Options is { OtherSites: { } seen } options
        && (options.Consistency != ReadConsistency.Local || request.MayChange)
#if CHAOS
        && !StateMachine.Mutant.Is(
            request.MayChange ? StateMachine.SiteMutants.WriteWithoutSites : StateMachine.SiteMutants.ReadWithoutSites
        )
#endif
        && node.Sessions.Progress is var progress
        && progress.FindMissing(seen.Positions, table) is not null
        // A table that is unknown here may have been made at one of those sites.
        && (progress.IsShared(table) || RequestRouter.Find(node, table) is null);

    /// <summary>Waits for these tables, and takes the time from the request's own.</summary>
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

    /// <summary>Waits for these tables, for at most the given time.</summary>
    /// <returns>The error; null if the request may go on.</returns>
    public async ValueTask<Problem?> WaitAsync(RequestContext request, IEnumerable<string> tables, TimeSpan wait)
    {
        string[] awaited = [.. tables.Where(table => IsNeeded(request, table))];
        if (awaited.Length == 0)
        {
            return null;
        }

        var waiter = new Waiter(request.Options.OtherSites!, awaited);
        using var deadline = Deadline.Start(wait, node.Time);
        using var ending = deadline.ExpireWith(node.Health.Ending);
        using var gone = deadline.ExpireWith(request.Aborted);
        Add(waiter);
        await waiter.Task.WaitAsync(deadline.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_waiters)
        {
            _waiters.Remove(waiter);
        }

        if (waiter.FindMissing(node.Sessions.Progress) is not { } site)
        {
            return request.IsStillAuthorized ? null : Authenticator.NoLongerAuthorized;
        }

        return new Problem(
            ProblemCode.NotCaughtUp,
            $"what this session has seen at the site {site} has not arrived here in time; nothing was done. "
                + "To go on without it, read with the consistency local, or start a new session"
        )
        {
            Retryable = true,
        };
    }

    private void Add(Waiter waiter)
    {
        lock (_waiters)
        {
            // The watching task may have seen the newest progress before this request came.
            _waiters.Add(waiter);
            waiter.ReleaseIfCovered(node.Sessions.Progress);
            if (_isWatching)
            {
                return;
            }

            _isWatching = true;
        }

        BackgroundTasks.StartJob("session waits", WatchAsync, failed: () => _isWatching = false);
    }

    private async Task WatchAsync()
    {
        SiteProgress? checkedProgress = null;
        while (true)
        {
            long next;
            lock (_waiters)
            {
                if (_waiters.Count == 0)
                {
                    _isWatching = false;
                    return;
                }

                next = node.Store.Applied.Revision + 1;
                if (node.Sessions.Progress is var progress && progress != checkedProgress)
                {
                    checkedProgress = progress;
                    foreach (var waiter in _waiters)
                    {
                        waiter.ReleaseIfCovered(progress);
                    }
                }
            }

            using var pause = Deadline.Start(_idleCheck, node.Time);
            _ = await node.Gate.WaitForRevisionAsync(next, pause.Token);
        }
    }

    private sealed class Waiter(OtherSites seen, string[] tables)
        : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
    {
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
