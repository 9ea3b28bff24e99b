using System.IO.Pipelines;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Changes;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Http.Feeds;

/// <summary>
/// Serves the change feed as an endless stream: events as they happen, and a periodic progress notice with the revision
/// that the feed has reached. An event is one transaction. Each round of the loop reads a slice of events into the
/// response, adds a progress notice if one is due, flushes, and waits if there is nothing more to read.
/// </summary>
/// <param name="feed">
/// Reads the events. Its <c>Next</c> is the next revision to send. That is 0 while the current rows are being sent,
/// with which a feed starts if the reader asks for <c>from=0</c>.
/// </param>
internal sealed class FeedStream(Call call, Feed feed, FeedWriter writer)
{
    private const string SlowDetail =
        "the client reads the feed too slowly: reconnect and resume after the last event received";

    private readonly ChangeHub _hub = call.Api.Feeds;
    private volatile bool _progressIsDue;

    // Whether the reader's connection was full at some point since it last caught up. Only such a reader is closed as
    // slow when it falls behind.
    private bool _wasConnectionFull;

    // Each of these two phases ends with a progress notice: sending the current rows, and first catching up.
    private bool _isSendingRows;
    private bool _isCatchingUp = true;

    /// <summary>Runs until the reader disconnects or can't keep up, or the node stops or withdraws.</summary>
    public async ValueTask RunAsync()
    {
        try
        {
            await FollowAsync();
        }
        catch (StorageException corrupt)
            when (!feed.IsInsideTransaction && !writer.HasChangesOnly && call.Api.Consensus.TryContain(corrupt))
        {
            feed.EndRows(writer);
            const string detail = "the feed failed because it read corrupt data; see the node's log for details";
            writer.Error(call, new Problem(ProblemCode.Internal, detail), _hub.Store.Applied.Revision);
            await SendLastAsync();
        }
    }

    private async ValueTask FollowAsync()
    {
        var interval = _hub.Limits.ProgressInterval;
        await using var onDisconnect = call.Aborted.UnsafeRegister(static state => ((Feed)state!).Wake(), feed);
        var withdrawn = call.Api.Consensus.Withdrawn;
        await using var onWithdrawal = withdrawn.UnsafeRegister(static state => ((Feed)state!).Wake(), feed);
        // A random first delay spreads the notices of readers that connected together.
        await using var progressTimer = _hub.Time.CreateTimer(
            static state => ((FeedStream)state!).RequestProgress(),
            this,
            interval * Random.Shared.NextDouble(),
            interval
        );
        writer.Begin();
        _isSendingRows = feed.Next == 0;
        while (!call.Aborted.IsCancellationRequested)
        {
            if (_hub.IsStopping)
            {
                _hub.ClosedStopping.Add();
                await EndAsync("stopping", "the node is shutting down: resume the feed on another node");
                return;
            }

            if (withdrawn.IsCancellationRequested)
            {
                await EndAsync("stalled", "the node's disk is stalled: resume the feed on another node");
                return;
            }

            // The reader's token may have been revoked meanwhile, so check it again with each periodic progress notice.
            if ((_progressIsDue || call.IsAccessCheckDue) && !CheckAccess())
            {
                _hub.ClosedRejected.Add();
                await EndAsync("unauthenticated", Authenticator.NoLongerAuthorized.Detail);
                return;
            }

            // A caller that is over its rate limit is paused briefly, and reads nothing in this round. Otherwise it is
            // charged for the bytes that were written or scanned, whichever are more.
            var isPaused = await call.PauseAsync(Limit.ReadBytes);
            var writtenBefore = writer.Written;
            var step = isPaused ? FeedStep.More : await feed.ReadAsync(writer, call.Aborted);
            call.Account?.Charge(
                Limit.ReadBytes,
                isPaused ? 0 : Math.Max(writer.Written - writtenBefore, feed.ScanCost)
            );

            if (isPaused || step == FeedStep.AtEnd)
            {
                // The reader is not slow: its limit holds it back, or it has caught up.
                _wasConnectionFull = false;
            }

            if (step == FeedStep.Compacted)
            {
                await EndCompactedAsync();
                return;
            }

            // The feed has fallen out of the shared buffer of events. Close it only if its own connection was the
            // cause. Otherwise it continues from the store.
            if (step == FeedStep.LeftBehind && _wasConnectionFull)
            {
                _hub.ClosedSlow.Add();
                await EndAsync("slow", SlowDetail);
                return;
            }

            WriteProgressIfDue(step);

            if (writer.Unsent > 0 && !await SendAsync())
            {
                return;
            }

            writer.ReleaseMemory();
            // The read ended early, because the memory budget of all responses is used up.
            if (writer.LacksMemory)
            {
                // If it falls behind during this wait, other readers were slow, not this one.
                _wasConnectionFull = false;
                await writer.WaitForMemoryAsync(_hub, call.Aborted);
            }
            else if (step == FeedStep.AtEnd && !_progressIsDue)
            {
                await feed.WaitAsync();
            }
        }
    }

    /// <summary>
    /// Writes a progress notice periodically, after the current rows, and when the reader first catches up.
    /// </summary>
    private void WriteProgressIfDue(FeedStep step)
    {
        var isBetweenEvents = !feed.IsInsideTransaction && feed.Next > 0;
        var hasCaughtUp = _isCatchingUp && step == FeedStep.AtEnd;
        if (!isBetweenEvents || !(_progressIsDue || _isSendingRows || hasCaughtUp))
        {
            return;
        }

        _isSendingRows = false;
        _progressIsDue = false;
        if (hasCaughtUp)
        {
            _isCatchingUp = false;
        }

        WriteProgress();
    }

    private bool CheckAccess()
    {
        call.RecordAccessCheck();
        return call.IsStillAuthorized;
    }

    private void RequestProgress()
    {
        _progressIsDue = true;
        feed.Wake();
    }

    /// <summary>
    /// Writes a progress notice. For a reader that waits for a future revision it has no id, or a reconnect would
    /// resume too early.
    /// </summary>
    private void WriteProgress()
    {
        var sent = feed.Next - 1;
        var applied = _hub.Store.Applied.Revision;
        writer.Progress(
            Math.Min(sent, applied),
            resumable: sent <= applied,
            hasNoLeader: call.Api.Consensus.Leadership.Leader is null
        );
    }

    /// <summary>
    /// Ends the feed with the error that the revisions which it needs are compacted. In the middle of an event, it can
    /// only close the connection.
    /// </summary>
    private async ValueTask EndCompactedAsync()
    {
        _hub.ClosedCompacted.Add();
        if (feed.IsInsideTransaction)
        {
            call.Abort();
            return;
        }

        writer.Error(call, FeedQuery.Compacted(feed.Needed, feed.OldestRevision), _hub.Store.Applied.Revision);
        await SendLastAsync();
    }

    private async ValueTask EndAsync(string reason, string detail)
    {
        if (feed.IsInsideTransaction)
        {
            // In the middle of an event, closing the connection is the only way to signal that the rest is missing.
            call.Abort();
            return;
        }

        writer.Closed(feed.Next, reason, detail);
        await SendLastAsync();
    }

    private async ValueTask SendLastAsync()
    {
        if (await WaitForFlushAsync(writer.FlushAsync().AsTask()) is null)
        {
            call.Abort();
        }
    }

    /// <summary>Sends what was written, unless the reader stalls.</summary>
    /// <returns>Whether to continue.</returns>
    private async ValueTask<bool> SendAsync()
    {
        var sending = writer.FlushAsync();
        if (sending.IsCompletedSuccessfully)
        {
            // A flush result that is "completed" means that the reader has closed the connection.
            return !sending.Result.IsCompleted;
        }

        _wasConnectionFull = true;
        var pendingFlush = sending.AsTask();
        if (await WaitForFlushAsync(pendingFlush) is { } sent)
        {
            return !sent.IsCompleted;
        }

        _hub.ClosedSlow.Add();
        await EndSlowAsync(pendingFlush);
        return false;
    }

    /// <summary>
    /// Closes the feed of a slow reader. After the pending data it appends the position to resume from, for a reader
    /// that wakes up.
    /// </summary>
    private async ValueTask EndSlowAsync(Task<FlushResult> pendingFlush)
    {
        // The connection is aborted, unless the reader reads both the pending data and the notice in time.
        if (!feed.IsInsideTransaction)
        {
            writer.Closed(feed.Next, "slow", SlowDetail);
            if (
                await WaitForFlushAsync(pendingFlush) is { IsCompleted: false }
                && await WaitForFlushAsync(writer.FlushAsync().AsTask()) is not null
            )
            {
                return;
            }
        }

        call.Abort();
    }

    /// <returns>Null when the reader read nothing for too long.</returns>
    private async ValueTask<FlushResult?> WaitForFlushAsync(Task<FlushResult> sending)
    {
        try
        {
            return await sending.WaitAsync(_hub.Limits.Stall, _hub.Time, call.Aborted);
        }
        catch (TimeoutException)
        {
            return null;
        }
    }
}
