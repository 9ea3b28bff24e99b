using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Http.Feeds;

/// <summary>
/// Serves the change feed as a long poll: one JSON batch with the events that exist, or the first that arrive within
/// the wait. If all rows were requested first, they form one batch. A scan that exceeds its caller's limit on read
/// bytes ends the batch even without an event. The reader so learns how far the scan came, before its token or its
/// timeout can expire during the pause.
/// </summary>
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

        // Next is the next revision to send. It is 0 while the initial rows (from=0) are being sent.
        var first = feed.Next;
        var hasInitialRows = first == 0;
        while (!call.Aborted.IsCancellationRequested)
        {
            var written = writer.Written;
            var step = await feed.ReadAsync(writer, call.Aborted);
            // A filter may skip most changes, so the scan counts if it cost more than the bytes that were written.
            call.Account?.Charge(Limit.ReadBytes, Math.Max(writer.Written - written, feed.ScanCost));
            if (step == FeedStep.Compacted && writer.Written == 0)
            {
                await call.RejectAsync(FeedQuery.Compacted(feed.Needed, feed.OldestRevision, fromField));
                return;
            }

            if (step == FeedStep.Compacted && (feed.Next == 0 || feed.IsInsideTransaction))
            {
                // A part of the initial rows, or of an event, is useless, and it can't be taken back.
                call.Abort();
                return;
            }

            // A batch can end only between events. The initial rows are a complete batch, even if there are none; any
            // other batch needs an event, or a scan that has advanced and would now have to wait. A caller is in debt
            // while it is over its limit on read bytes.
            var isInDebt = call.Account?.DebtOf(Limit.ReadBytes) > TimeSpan.Zero;
            var isScanSlowed = isInDebt && step == FeedStep.More && feed.Next > first;
            var isAtEventBoundary = !feed.IsInsideTransaction && feed.Next > 0;
            var mayEnd =
                hasInitialRows
                || step is FeedStep.AtEnd or FeedStep.Compacted
                || writer.Written >= MaxBatchBytes
                || writer.LacksMemory
                || isInDebt;
            if (isAtEventBoundary && mayEnd && (hasInitialRows || writer.Events > 0 || isScanSlowed))
            {
                writer.EndBatch(feed.Next);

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
            else if (!await ContinueAsync(deadline))
            {
                return;
            }
        }
    }

    /// <summary>Sends a part of a long batch, and waits for its caller's limit and for memory.</summary>
    /// <returns>Whether the batch continues.</returns>
    private async ValueTask<bool> ContinueAsync(Deadline deadline)
    {
        // When memory is short, send whatever is unsent, because that releases its memory.
        if (writer.Unsent >= (writer.LacksMemory ? 1 : MaxUnsentBytes) && !await SendAsync())
        {
            return false;
        }

        writer.ReleaseMemory();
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

        // Out of memory and time with nothing written is the only case that can still be reported as an error.
        if (hasMemory || writer.Written > 0 || !deadline.IsExpired)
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

    // Flushes what was written. Returns false if the reader has closed the connection or stalls.
    private async ValueTask<bool> SendAsync()
    {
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
