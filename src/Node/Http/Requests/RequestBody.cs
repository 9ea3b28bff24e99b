using System.Buffers;
using RaftCluster.Node.Api;
using RaftCluster.Node.Connections;
using RaftCluster.Node.Tables;
using RaftCluster.Shared;

namespace RaftCluster.Node.Http;

/// <summary>Reads a request's body, within a limit.</summary>
internal static class RequestBody
{
    /// <summary>The longest body of a request that is more than one value, in bytes.</summary>
    public const int Longest = 4 << 20;

    /// <summary>Waits until all of a body is here that may be as long as a value.</summary>
    public static ValueTask<(Problem? Problem, ReadOnlySequence<byte> Body)> ReadAsync(Call call) =>
        ReadAsync(call, call.Api.Options.MaxValue);

    /// <summary>
    /// Waits until all of the body is here. It stays where the server received it; whoever gets it copies it once and
    /// then advances the request's reader to its end.
    /// </summary>
    public static async ValueTask<(Problem? Problem, ReadOnlySequence<byte> Body)> ReadAsync(Call call, int most)
    {
        if (call.Request.Headers.ContentEncoding is { Count: > 0 } encoding && encoding != "identity")
        {
            // Its reader would not know that it is to be decoded.
            return (new Problem(
                ProblemCode.UnsupportedMediaType, $"the body is encoded ({encoding}), which is not kept with it: send it as it is, or encoded without saying so",
                "Content-Encoding"), default);
        }

        if (call.Request.ContentLength > most)
        {
            return (TooLarge(call, most), default);
        }

        var (receipt, body) = await call.Api.Bodies.ReceiveAsync(call.Http, call.BudgetOwner, most, call.Aborted);
        return (receipt switch
        {
            Receipt.TooLong => TooLarge(call, most),
            Receipt.NoRoom => NoRoom(),
            Receipt.Stalled => Stalled(call.Api.Bodies.LongestStall),
            _ => null,
        }, body);
    }

    /// <summary>Reads a body that is JSON, whatever editor or shell wrote it, and gives it in UTF-8.</summary>
    /// <param name="call">The request.</param>
    /// <param name="most">The most bytes it may have.</param>
    public static async ValueTask<(Problem? Problem, byte[] Body)> ReadJsonAsync(Call call, int most)
    {
        var (problem, read) = await ReadAsync(call, most);
        if (problem is not null)
        {
            return (problem, []);
        }

        var body = read.ToArray();
        call.Request.BodyReader.AdvanceTo(read.End);
        var text = TextFile.Utf8(body);
        body = text.Length == body.Length ? body : text.ToArray();
        return call.Api.Bodies.TryReserveToParse(call.Http, call.BudgetOwner, body) ? (null, body) : (NoRoom(), []);
    }

    /// <summary>Counts a table's defaults as part of the body: they make a short write as long as they are.</summary>
    /// <returns>The refusal when there is no room; otherwise null.</returns>
    public static Problem? TakeRoomForDefaults(Call call, Table table) =>
        call.Api.Bodies.TryReserveBeside(call.Http, call.BudgetOwner, table.Definition.BytesOfDefaults)
            ? null
            : NoRoom();

    private static Problem NoRoom() =>
        new(ProblemCode.Overloaded,
            "the bodies of open requests take all the memory that the node has for them, or for this caller; "
            + "nothing was done")
        {
            Retryable = true,
        };

    private static Problem Stalled(TimeSpan limit) =>
        new(ProblemCode.RequestTimeout, $"the body began, and no more of it came for {limit.TotalSeconds} s", "body")
        {
            Retryable = true,
        };

    private static Problem TooLarge(Call call, int most) => new(
        ProblemCode.TooLarge,
        $"the body has more than {most} bytes{(most == call.Api.Options.MaxValue ? " (--max-value)" : "")}",
        "body");
}
