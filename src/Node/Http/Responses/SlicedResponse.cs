using RaftCluster.Node.Api;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Http;

/// <summary>
/// Sends a long response in slices, within the memory budget for responses that clients have not read yet.
/// </summary>
internal static class SlicedResponse
{
    /// <summary>
    /// Limits the wait for memory. Clients that stop reading can hold it for very long, and a list must not hang behind
    /// them.
    /// </summary>
    private static readonly TimeSpan _maxWait = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Sends one slice, and waits until the next may be written: while the caller is over its limit on read bytes, and
    /// for memory if this slice ended for lack of it.
    /// </summary>
    /// <param name="budget">The memory of the slice.</param>
    /// <param name="canEndEarly">
    /// Whether the response can end with a page token if the access token is no longer valid. Otherwise the connection
    /// is closed in that case.
    /// </param>
    /// <returns>Whether the response can continue.</returns>
    public static async ValueTask<bool> SendAsync(Call call, ResponseSlice budget, bool canEndEarly)
    {
        budget.ShrinkTo(call.Response.BodyWriter.UnflushedBytes);
        if (!await FlushAsync(call, budget.HoldsMemory))
        {
            return false;
        }

        budget.ShrinkTo(0);

        // While the caller is over its read rate, pause for up to a second at a time, and check its token in between.
        var isTokenInvalid = HasOutlastedToken(call);
        while (!isTokenInvalid && await call.PauseAsync(Limit.ReadBytes))
        {
            isTokenInvalid = HasOutlastedToken(call);
        }

        // Without a valid token, the response continues only to end its page, which needs no memory for more rows.
        var canContinue = isTokenInvalid ? canEndEarly : await budget.WaitAsync(_maxWait, call.Api.Time, call.Aborted);
        if (canContinue)
        {
            return true;
        }

        // Part of the response was sent, so closing the connection is the only way to signal the failure.
        call.Abort();
        return false;
    }

    /// <summary>
    /// Whether the token of a caller with a limit on its reads has expired or lost its rights. The limit can stretch
    /// such a caller's response far beyond its token's lifetime.
    /// </summary>
    public static bool HasOutlastedToken(Call call) =>
        call.Account is not null && call.Caller?.Limits[Limit.ReadBytes] is not null && !call.IsStillAuthorized;

    /// <summary>Keeps the last slice's memory reserved until the client has read it.</summary>
    public static async ValueTask EndAsync(Call call, ResponseSlice budget)
    {
        budget.ShrinkTo(call.Response.BodyWriter.UnflushedBytes);
        if (budget.HoldsMemory)
        {
            await FlushAsync(call, holdsMemory: true);
        }
    }

    /// <summary>
    /// Waits until the client has read what was written. A client that takes too long is disconnected once others lack
    /// memory: a few dozen that stopped reading would otherwise block all long responses for an hour.
    /// </summary>
    /// <returns>Whether the response can continue.</returns>
    public static async ValueTask<bool> FlushAsync(Call call, bool holdsMemory)
    {
        var body = call.Response.BodyWriter;
        var stall = call.Api.LongestStall;
        var rejectedBefore = call.Api.Budgets.Responses.Rejected;

        // The client gets the stall time, plus a sixtieth of it for each 64 KiB. By default that is a minute, plus a
        // second for each 64 KiB. After that, the timer checks ten times per stall time whether others lack memory.
        var blocksOf64KiB = body.UnflushedBytes >> 16;
        var allowedTime = stall * (1 + (blocksOf64KiB / 60.0));
        var flush = body.FlushAsync();
        await using var timer =
            holdsMemory && !flush.IsCompleted
                ? call.Api.Time.CreateTimer(_ => AbortIfContended(call, rejectedBefore), null, allowedTime, stall / 10)
                : null;
        var isClosed = (await flush).IsCompleted;
        return !isClosed && !call.IsAborted && !call.Aborted.IsCancellationRequested;
    }

    /// <summary>
    /// Disconnects the client if others lack memory for responses, or a reservation was rejected since the flush began.
    /// </summary>
    private static void AbortIfContended(Call call, long rejectedBefore)
    {
        var pool = call.Api.Budgets.Responses;
        if (pool.IsFull || pool.HasWaiters || pool.Rejected > rejectedBefore)
        {
            call.Abort();
        }
    }
}
