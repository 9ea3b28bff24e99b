using RaftCluster.Node.Connections;

namespace RaftCluster.Node.Http;

/// <summary>Sends the slices of an answer within the room for answers.</summary>
internal static class SlicedAnswer
{
    /// <summary>Clients that read nothing can hold the room for very long. A list must not hang behind them.</summary>
    private static readonly TimeSpan _longestWait = TimeSpan.FromMinutes(1);

    /// <summary>Sends what was written, and then waits for room if the slice ended for lack of it.</summary>
    /// <returns>Whether the answer can go on.</returns>
    public static async ValueTask<bool> SendAsync(Call call, AnswerShare share)
    {
        share.Keep(call.Response.BodyWriter.UnflushedBytes);
        if (!await FlushAsync(call, share.HoldsRoom))
        {
            return false;
        }

        share.Keep(0);
        if (await share.WaitAsync(_longestWait, call.Api.Time, call.Aborted))
        {
            return true;
        }

        // What is out can't be taken back.
        call.Abort();
        return false;
    }

    /// <summary>Keeps the room of the last slice until the client has taken it.</summary>
    public static async ValueTask EndAsync(Call call, AnswerShare share)
    {
        share.Keep(call.Response.BodyWriter.UnflushedBytes);
        if (share.HoldsRoom)
        {
            await FlushAsync(call, holdsRoom: true);
        }
    }

    /// <summary>
    /// Waits until the client has taken what was written. A client that takes too long loses its answer once the room
    /// is full: a few dozen that stopped reading would keep all long answers out for an hour.
    /// </summary>
    /// <returns>Whether the answer can go on.</returns>
    public static async ValueTask<bool> FlushAsync(Call call, bool holdsRoom)
    {
        var (body, room) = (call.Response.BodyWriter, call.Api.Answers);
        // With the default, that is one more second for each 64 KiB.
        var longest = room.LongestStall * (1 + ((body.UnflushedBytes >> 16) / 60.0));
        var flush = body.FlushAsync();
        await using var clock = holdsRoom && !flush.IsCompleted
            ? call.Api.Time.CreateTimer(_ => AbortIfFull(call), null, longest, room.LongestStall / 10)
            : null;
        return !(await flush).IsCompleted && !call.IsCutOff && !call.Aborted.IsCancellationRequested;
    }

    private static void AbortIfFull(Call call)
    {
        if (call.Api.Answers.IsFull)
        {
            call.Abort();
        }
    }
}
