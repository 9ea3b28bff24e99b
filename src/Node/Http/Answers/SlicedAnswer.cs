using RaftCluster.Node.Connections;

namespace RaftCluster.Node.Http;

/// <summary>Sends the slices of a list within the room for answers.</summary>
internal static class SlicedAnswer
{
    /// <summary>Clients that read nothing can hold the room for very long. A list must not hang behind them.</summary>
    private static readonly TimeSpan _longestWait = TimeSpan.FromMinutes(1);

    /// <summary>Sends what was written, and then waits for room if the slice ended for lack of it.</summary>
    /// <returns>Whether the answer can go on.</returns>
    public static async ValueTask<bool> SendAsync(Call call, AnswerShare share)
    {
        var body = call.Response.BodyWriter;
        share.Keep(body.UnflushedBytes);
        if ((await body.FlushAsync(call.Aborted)).IsCompleted)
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
            await call.Response.BodyWriter.FlushAsync(call.Aborted);
        }
    }
}
