using RaftCluster.Node.Features.Etcd.Messages;

namespace RaftCluster.Node.Features.Etcd.Watches;

/// <content>
/// A watch stream is one call of etcd's <c>Watch</c> method, and carries any number of watches (<c>_watches</c>). This
/// part sends progress notifications: responses without events, which tell the client that it has all events up to a
/// revision. <c>_hub</c> follows the node's changes, and has marked the watches that they concern up to the revision
/// <c>_hub.Reached</c>.
/// </content>
internal sealed partial class WatchStream
{
    /// <summary>
    /// The newest revision when the client requested progress for all watches; 0 if no such request is pending.
    /// </summary>
    private long _requestedProgress;

    /// <summary>
    /// Responds to the client's request with one notification for all watches, once all have caught up.
    /// </summary>
    private async ValueTask SendRequestedProgressAsync()
    {
        // Read this before looking at the watches: every change up to this revision has been marked on them by now.
        var revision = _watches.Count == 0 ? api.Store.Applied.Revision : _hub.Reached;
        var hasFutureWatch = _watches.Values.Any(watch => watch.Start - 1 > api.Store.Applied.Revision);
        if (hasFutureWatch)
        {
            // Drop the request. After a reconnect the client would resume that watch here, before its start.
            _requestedProgress = 0;
            return;
        }

        var haveAllCaughtUp =
            revision >= _requestedProgress && _watches.Values.All(watch => watch.HasReached(revision));
        if (!haveAllCaughtUp)
        {
            // Poll again soon, because the hub sends no wake-up for revisions that no watch is interested in.
            Schedule(Wake, _retryDelay);
            return;
        }

        _requestedProgress = 0;
        await stream.WriteAsync(new WatchResponse { Header = headers.At(revision), WatchId = AllWatches });
    }

    /// <summary>Notifies each watch that wants periodic progress, has caught up, and has been idle for long.</summary>
    private async ValueTask SendPeriodicProgressAsync()
    {
        var hubRevision = _hub.Reached;
        foreach (var watch in _watches.Values)
        {
            if (watch.WantsProgress && watch.HasReached(hubRevision) && IsIdle(watch))
            {
                watch.SentAt = _hub.Time.GetTimestamp();
                // The watch itself may have read further than the hub. Next is the first revision that it has not read.
                var revision = Math.Max(hubRevision, watch.Cursor.Next - 1);
                await stream.WriteAsync(new WatchResponse { Header = headers.At(revision), WatchId = watch.Id });
            }
        }
    }

    private bool IsIdle(Watch watch) => _hub.Time.GetElapsedTime(watch.SentAt) >= _hub.Limits.ProgressInterval;
}
