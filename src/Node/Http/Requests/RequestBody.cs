using System.Buffers;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Net.Http.Headers;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Node.Http;

internal static class RequestBody
{
    /// <summary>The maximum length of a body that holds more than one value, in bytes.</summary>
    public const int MaxLength = 4 << 20;

    public static bool IsIn(Call call) =>
        call.Request.ContentLength != 0
        && call.Http.Features.Get<IHttpRequestBodyDetectionFeature>()?.CanHaveBody != false;

    /// <summary>Rejects a body that is only a part of a value, which it would replace (RFC 9110, 14.5).</summary>
    public static Problem? RejectFragment(HttpRequest request)
    {
        var header = request.Headers.ContentRange;
        var isWhole =
            header.Count == 0
            || (
                ContentRangeHeaderValue.TryParse(header.ToString(), out var range)
                && range.Length is { } length
                && (range.From ?? 0, range.To ?? -1, request.ContentLength ?? length) == (0L, length - 1, length)
            );
        return isWhole
            ? null
            : Problem.Malformed(
                "Content-Range",
                "Content-Range does not cover the whole value, and partial writes are not supported: send the whole "
                    + "value, or omit the header to store this part as a value of its own; nothing was done"
            );
    }

    /// <summary>Receives a complete body of at most the length of a value.</summary>
    public static ValueTask<(Problem? Problem, ReadOnlySequence<byte> Body)> ReadAsync(Call call) =>
        ReadAsync(call, call.Api.Options.MaxValue);

    /// <summary>
    /// Receives the complete body. It stays in the server's buffers: the caller copies it once, and then advances the
    /// request's reader to its end.
    /// </summary>
    public static async ValueTask<(Problem? Problem, ReadOnlySequence<byte> Body)> ReadAsync(
        Call call,
        int max,
        bool isJson = false
    )
    {
        if (call.Request.Headers.ContentEncoding is { Count: > 0 } encoding && encoding != "identity")
        {
            // The encoding is not stored, so a later reader would not know to decode the value.
            return (
                new Problem(
                    ProblemCode.UnsupportedMediaType,
                    $"the body is encoded ({encoding}), but the encoding is not stored: send it unencoded, "
                        + $"or omit Content-Encoding",
                    "Content-Encoding"
                ),
                default
            );
        }

        if (call.Request.ContentLength > max)
        {
            return (TooLarge(call, max), default);
        }

        var (status, body, waitedForMemory) = await call.Api.Bodies.ReceiveAsync(
            call.Http,
            call.BudgetOwner,
            max,
            call.MemoryWait,
            isJson,
            call.Aborted
        );
        // Count the bytes against the caller's limit on written bytes, even if the body is rejected.
        call.ChargeBody(status == ReceiveStatus.TooLong ? max : body.Length);

        // A client can make its body take hours, so check that its token and its rights are still valid. A body that
        // was ready at once may also be younger than the first check, if the request waited for something else.
        call.RejectionAfterBody ??= call.Route?.Readmit(call);

        if (waitedForMemory > TimeSpan.Zero && call.HasOptions && !call.MayStartAfter(waitedForMemory))
        {
            call.RejectionAfterBody ??= OutOfMemory();
        }

        if (status == ReceiveStatus.Complete && call.RejectionAfterBody is { } rejection)
        {
            // End the read here, because the caller gets no body to advance over.
            call.Request.BodyReader.AdvanceTo(body.Start, body.End);
            return (rejection, default);
        }

        var problem = status switch
        {
            ReceiveStatus.TooLong => TooLarge(call, max),
            ReceiveStatus.OutOfMemory => OutOfMemory(),
            ReceiveStatus.Stalled => Stalled(call.Api.Bodies.MaxStall),
            _ => null,
        };
        return (problem, body);
    }

    /// <summary>Reads a JSON body in any encoding that an editor or a shell may use, and returns it as UTF-8.</summary>
    /// <param name="max">The maximum length, in bytes.</param>
    public static async ValueTask<(Problem? Problem, byte[] Body)> ReadJsonAsync(Call call, int max)
    {
        var (problem, read) = await ReadAsync(call, max, isJson: true);
        if (problem is not null)
        {
            return (problem, []);
        }

        var body = JsonRequest.Utf8Of(call.Request, read.ToArray());
        call.Request.BodyReader.AdvanceTo(read.End);
        if (body is [(byte)'{' or (byte)'[', 0, ..] or [0, (byte)'{' or (byte)'[', ..])
        {
            var detail =
                "the body is UTF-16 without a byte-order mark: send UTF-8, or name the charset in Content-Type";
            return (new Problem(ProblemCode.Malformed, detail, "body"), []);
        }

        // Parsed JSON can take many times the length of its text, so reserve that memory before the caller parses it.
        return call.Api.Bodies.TryReserveToParse(call.Http, call.BudgetOwner, body)
            ? (null, body)
            : (OutOfMemory(), []);
    }

    /// <summary>
    /// Reserves memory for a table's defaults as part of the body, because they are added to even a short write.
    /// </summary>
    /// <returns>The error if the budget has no memory; otherwise null.</returns>
    public static Problem? ReserveForDefaults(Call call, Table table) =>
        call.Api.Bodies.TryReserveExtra(call.Http, call.BudgetOwner, table.Definition.BytesOfDefaults)
            ? null
            : OutOfMemory();

    private static Problem OutOfMemory() =>
        new(
            ProblemCode.Overloaded,
            "the node's memory for request bodies, or this caller's share of it, is used up; " + "nothing was done"
        )
        {
            Retryable = true,
        };

    private static Problem Stalled(TimeSpan limit) =>
        new(
            ProblemCode.RequestTimeout,
            $"the request body is incomplete: no more data arrived for {limit.TotalSeconds} s",
            "body"
        )
        {
            Retryable = true,
        };

    private static Problem TooLarge(Call call, int max) =>
        new(
            ProblemCode.TooLarge,
            $"the body has more than {max} bytes{(max == call.Api.Options.MaxValue ? " (--max-value)" : "")}",
            "body"
        );
}
