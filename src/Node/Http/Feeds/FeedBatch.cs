using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Http.Feeds;

/// <summary>
/// Serves the change feed as a long poll: one JSON batch with the events that exist, or the first that arrive within
/// the wait. An event is one transaction. With <c>from=0</c>, the batch has all current rows (the initial rows)
/// instead. It reads the feed slice by slice, and after each slice it ends the batch, waits for an event, or reads on.
/// </summary>
/// <param name="feed">Reads the events. Its <c>Next</c> is the next revision, or 0 during the initial rows.</param>
/// <param name="fromField">The parameter or header that named the first revision, for an error's message.</param>
internal sealed class FeedBatch(Call call, Feed feed, FeedWriter writer, string fromField)
{
    /// <summary>A batch is full at this many bytes; a single event may be longer.</summary>
    private const long MaxBatchBytes = 1 << 20;

    private const long MaxUnsentBytes = 64 << 10;

    private readonly ChangeHub _hub = call.Api.Feeds;

    /// <summary>Responds with a batch, or with 204 when no event arrived.</summary>
    public async ValueTask RunAsync()
    {
        using var deadline = call.StartDeadline();
        await using var onTimeout = deadline.Token.UnsafeRegister(static state => ((Feed)state!).Wake(), feed);
        await using var onDisconnect = call.Aborted.UnsafeRegister(static state => ((Feed)state!).Wake(), feed);

        // The access token is checked after each wait. Waking periodically ends the poll soon after it becomes invalid.
        var interval = _hub.Limits.ProgressInterval;
        await using var tokenTimer = _hub.Time.CreateTimer(
            static state => ((Feed)state!).Wake(),
            feed,
            interval,
            interval
        );

        var firstRevision = feed.Next;
        while (!call.Aborted.IsCancellationRequested)
        {
            var writtenBefore = writer.Written;
            var step = await ReadAsync();
            // A filter may skip most changes, so the scan counts if it cost more than the bytes that were written.
            call.Account?.Charge(Limit.ReadBytes, Math.Max(writer.Written - writtenBefore, feed.ScanCost));
            if (step == FeedStep.Compacted && writer.Written == 0)
            {
                await call.RejectAsync(FeedQuery.Compacted(feed.Needed, feed.OldestRevision, fromField));
                return;
            }

            var isWithinRowsOrEvent = feed.Next == 0 || feed.IsInsideTransaction;
            if (step == FeedStep.Compacted && isWithinRowsOrEvent)
            {
                // A part of the initial rows, or of an event, is useless, and it can't be taken back.
                call.Abort();
                return;
            }

            if (IsBatchComplete(step, firstRevision))
            {
                writer.EndBatch(feed.Next);
                UpdateHeaders();

                // A long batch keeps its memory reserved until the reader has read it.
                if (writer.Unsent > ResponseSlice.UnchargedBytes)
                {
                    _ = await SendAsync();
                }

                return;
            }

            // There is no event yet: wait for one until the deadline.
            if (step == FeedStep.AtEnd)
            {
                if (deadline.IsExpired || _hub.IsStopping)
                {
                    EndEmpty();
                    return;
                }

                writer.ReleaseMemory();
                await feed.WaitAsync();
                if (!await CheckTokenAsync())
                {
                    return;
                }
            }
            else if (!await PrepareNextSliceAsync(deadline))
            {
                return;
            }
        }
    }

    private async ValueTask<FeedStep> ReadAsync()
    {
        try
        {
            return await feed.ReadAsync(writer, call.Aborted);
        }
        catch (StorageException corrupt)
            when (writer.Events > 0
                && feed is { Next: > 0, IsInsideTransaction: false }
                && call.Api.Consensus.TryContain(corrupt)
            )
        {
            // The client gets the intact events, and the error when it asks for the next batch.
            return FeedStep.AtEnd;
        }
    }

    /// <summary>Whether the batch ends after the slice that was just read.</summary>
    private bool IsBatchComplete(FeedStep step, long firstRevision)
    {
        var isOverReadLimit = call.Account?.DebtOf(Limit.ReadBytes) > TimeSpan.Zero;
        var isBetweenEvents = !feed.IsInsideTransaction && feed.Next > 0;
        if (!isBetweenEvents)
        {
            return false;
        }

        // The initial rows are a batch of their own, even if there are none.
        if (firstRevision == 0)
        {
            return true;
        }

        if (writer.Events > 0)
        {
            var hasNoMore = step is FeedStep.AtEnd or FeedStep.Compacted;
            return hasNoMore || writer.Written >= MaxBatchBytes || writer.LacksMemory || isOverReadLimit;
        }

        // The filter has skipped every change so far, and the scan would now have to pause for the caller's limit. An
        // empty batch tells the reader how far the scan came, before its token or its timeout can expire during the
        // pause.
        return isOverReadLimit && step == FeedStep.More && feed.Next > firstRevision;
    }

    /// <summary>Sends a part of a long batch, and waits for its caller's limit and for memory.</summary>
    /// <returns>Whether the batch continues.</returns>
    private async ValueTask<bool> PrepareNextSliceAsync(Deadline deadline)
    {
        // When memory is short, send whatever is unsent, because that releases its memory.
        var mustSend = writer.LacksMemory ? writer.Unsent > 0 : writer.Unsent >= MaxUnsentBytes;
        if (mustSend && !await SendAsync())
        {
            return false;
        }

        writer.ReleaseMemory();

        // Pause, a second at a time, while the caller is over its limit on read bytes.
        var hasWaited = false;
        while (await call.PauseAsync(Limit.ReadBytes))
        {
            hasWaited = true;
            if (!await CheckTokenAsync())
            {
                return false;
            }
        }

        if (!writer.LacksMemory && !hasWaited)
        {
            return true;
        }

        var hasMemory = !writer.LacksMemory || await writer.WaitForMemoryAsync(_hub, call.Aborted);
        if (_hub.IsStopping)
        {
            call.Abort();
            return false;
        }

        if (!await CheckTokenAsync())
        {
            return false;
        }

        // A lack of memory can be reported as an error only while nothing is written. Otherwise keep trying.
        var mustReject = !hasMemory && writer.Written == 0 && deadline.IsExpired;
        if (!mustReject)
        {
            return true;
        }

        await call.RejectAsync(
            new Problem(ProblemCode.Overloaded, "the memory for events that readers have not received yet is used up")
            {
                Retryable = true,
            }
        );
        return false;
    }

    /// <summary>Ends the poll if its token is no longer valid for it.</summary>
    /// <returns>Whether the batch continues.</returns>
    private async ValueTask<bool> CheckTokenAsync()
    {
        if (call.IsStillAuthorized)
        {
            return true;
        }

        // Once a part of the batch is written, an error can only be signalled by closing the connection.
        if (writer.Written > 0)
        {
            call.Abort();
        }
        else
        {
            await call.RejectAsync(Authenticator.NoLongerAuthorized);
        }

        return false;
    }

    /// <summary>Responds that no event arrived. A header still says where to continue.</summary>
    private void EndEmpty()
    {
        // The feed may start in the future, but the response must not name a revision that this node lacks.
        call.SetHeaders(StatusCodes.Status204NoContent, Math.Min(feed.Next - 1, _hub.Store.Applied.Revision));
        call.Response.ContentType = null;
        call.Response.Headers[HeaderNames.Next] = feed.Next.ToString(System.Globalization.CultureInfo.InvariantCulture);
    }

    /// <summary>Lets the session token cover the events that have arrived since the request.</summary>
    private void UpdateHeaders()
    {
        if (!call.Response.HasStarted)
        {
            call.SetHeaders(StatusCodes.Status200OK, _hub.Store.Applied.Revision);
        }
    }

    // Flushes what was written. Returns false if the reader has closed the connection or stalls.
    private async ValueTask<bool> SendAsync()
    {
        UpdateHeaders();
        try
        {
            var flushed = await writer.FlushAsync().AsTask().WaitAsync(_hub.Limits.Stall, _hub.Time, call.Aborted);
            return !flushed.IsCompleted;
        }
        catch (TimeoutException)
        {
            call.Abort();
            return false;
        }
    }
}
