using System.Buffers;
using System.Net.Sockets;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.Batches;

namespace RaftCluster.Node.Http;

/// <content>
/// The forwarder is this node's HTTP client (<c>_http</c>) for other members. This part sends a client's request to the
/// leader, and relays the response. The result tells the caller whether it may try again: <c>Answered</c> means that
/// the client has its response, <c>NothingDone</c> that the request was certainly not applied, and <c>Unknown</c> that
/// it may have been.
/// </content>
internal sealed partial class Forwarder
{
    private const int RelayChunkBytes = 32 << 10;

    /// <summary>Kestrel's limit for the address and headers of a request, less what HTTP/2 itself adds.</summary>
    private const int MaxHeadLength = 31 << 10;

    private static readonly Problem _headTooLong = new(
        ProblemCode.TooLarge,
        $"the URL and the headers have more than {MaxHeadLength} bytes, too "
            + "many to forward to another node; nothing was done",
        "address"
    )
    {
        Status = StatusCodes.Status414UriTooLong,
    };

    /// <summary>Sends a request to the leader and relays its response.</summary>
    public ValueTask<Forwarded> SendAsync(Call call, Member leader, ReadOnlyMemory<byte> body, Deadline deadline) =>
        NodeTrace.IsOn
            ? ForwardSpan.ForwardAsync(this, call, leader, body, deadline)
            : RelayAsync(call, leader, body, deadline);

    /// <summary>
    /// Does the work of forwarding, with or without a trace span around it. A short response is buffered first, so that
    /// a failure while reading it can still be retried or reported.
    /// </summary>
    internal async ValueTask<Forwarded> RelayAsync(
        Call call,
        Member leader,
        ReadOnlyMemory<byte> body,
        Deadline deadline
    )
    {
        // The body records when its sending starts. Until then, a failure has certainly changed nothing.
        using var content = call.IsWrite ? new ForwardedBody(body) : null;
        using var request = CreateRequest(new HttpMethod(call.Method), UrlOf(leader, call.RawTarget));
        request.Content = content;
        CopyRequestHeaders(call, request, deadline.RemainingForLeader);
        NodeTrace.Propagate(request, call.Request.Headers);
        if (HeadLengthOf(call, request) > MaxHeadLength)
        {
            await (
                call.Remainder is { } unsent ? call.RespondAsync(unsent.ToResult(call)) : call.RejectAsync(_headTooLong)
            );
            return Forwarded.Answered;
        }

        // A write continues even if its client disconnects. An idempotent request can simply run again, so it ends with
        // its client, or when this node is about to exit.
        using var linked = call.IsIdempotent
            ? CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, call.Aborted, call.Api.Health.Ending)
            : null;
        var cancellation = linked?.Token ?? deadline.Token;

        HttpResponseMessage response;
        byte[]? bufferedBody = null;
        try
        {
            response = await _http.SendAsync(request, cancellation);
            if (OutcomeIfNotRelayed(call, response) is { } outcome)
            {
                response.Dispose();
                return outcome;
            }

            if (response.Content.Headers.ContentLength <= MaxBufferedBytes || call.Remainder is not null)
            {
                bufferedBody = await response.Content.ReadAsByteArrayAsync(cancellation);
            }
        }
        // A connection that breaks while it is being opened throws the socket's exception unwrapped.
        catch (Exception failed)
            when (failed is HttpRequestException or SocketException or IOException or OperationCanceledException)
        {
            return content is { HasStarted: false } ? Forwarded.NothingDone : Forwarded.Unknown;
        }

        using (response)
        {
            if (call.AwaitsLocalApply && response.IsSuccessStatusCode)
            {
                // ConfirmAsync waits until this node has applied the write, so that the client's next request here sees
                // it. The write is committed either way, so its response is relayed even if this times out.
                using var applyWait = Deadline.Start(deadline.Remaining, call.Node);
                _ = await call.Node.Gate.ConfirmAsync(applyWait.Token);
            }

            await RespondAsync(call, leader, response, bufferedBody);
        }

        return Forwarded.Answered;
    }

    /// <summary>Passes the leader's response on to the client.</summary>
    /// <param name="body">The response's body; null if it has yet to be read.</param>
    private static async ValueTask RespondAsync(Call call, Member leader, HttpResponseMessage response, byte[]? body)
    {
        CopyStatusAndHeaders(call, response);
        call.RecordRelay(leader);
        if (call.Remainder is { } remainder)
        {
            await PostBatch.WriteMergedResponseAsync(call, remainder, (int)response.StatusCode, body!);
            return;
        }

        // The error of a write that is in doubt gets here only as a replay, which covers the first attempt.
        if (call.MayBeApplied && !Write.IsInDoubt(call) && IsProblem(response) && body is not null)
        {
            body = IncludeEarlierEffects(call, body);
        }

        call.ForwardedRejection = response.IsSuccessStatusCode ? [] : body ?? [];
        if (body is null)
        {
            await StreamBodyAsync(call, response);
            return;
        }

        call.Response.ContentLength = call.IsHead ? response.Content.Headers.ContentLength : body.Length;
        await call.Response.BodyWriter.WriteAsync(call.IsHead ? default : body);
    }

    /// <summary>The length of the address and the headers, each of which counts 32 more bytes in HTTP/2.</summary>
    private static int HeadLengthOf(Call call, HttpRequestMessage request)
    {
        var length = call.Target.Path.Length + call.Target.Query.Length + (call.Request.ContentType?.Length ?? 0);
        foreach (var (name, values) in request.Headers.NonValidated)
        {
            length += name.Length + System.Text.Encoding.UTF8.GetByteCount(values.ToString()) + 32;
        }

        return length;
    }

    /// <summary>The outcome if the client must not get this response; null if the response is to be relayed.</summary>
    private static Forwarded? OutcomeIfNotRelayed(Call call, HttpResponseMessage response)
    {
        // The other node no longer leads, so the request may be sent to another.
        if (response.Headers.Contains(HeaderNames.ForwardRejected))
        {
            return Forwarded.NothingDone;
        }

        // A write is in doubt if this is a retry, and its first attempt got no response. An error then says nothing
        // about that attempt, unless it is a replay: the outcome that is stored under the write's idempotency key.
        var isStillInDoubt =
            Write.IsInDoubt(call) && !response.IsSuccessStatusCode && !response.Headers.Contains(HeaderNames.Replayed);

        // The web server's own errors have no body from which the items of a batch could get their results.
        var lacksResults = call.Remainder is not null && response.Content.Headers.ContentType is null;
        return isStillInDoubt || lacksResults ? Forwarded.Unknown : null;
    }

    private static bool IsProblem(HttpResponseMessage response) =>
        response.Content.Headers.ContentType?.MediaType == "application/problem+json" && !response.IsSuccessStatusCode;

    /// <summary>Corrects the outcome in the error of a leader, which knows nothing of earlier attempts.</summary>
    private static byte[] IncludeEarlierEffects(Call call, byte[] body)
    {
        var problem = JsonNode.Parse(body)!;
        var code = Enum.GetValues<ProblemCode>()
            .Select(static ProblemCode? (known) => known)
            .FirstOrDefault(known => HttpCodes.Text(known!.Value).Code == (string?)problem["code"]);
        if (
            (string?)problem["outcome"] != HttpCodes.Text(ProblemOutcome.NotApplied)
            || !EarlierEffects.Outlast(call, code)
        )
        {
            return body;
        }

        problem["outcome"] = HttpCodes.Text(ProblemOutcome.Unknown);
        problem["detail"] = EarlierEffects.Describe((string)problem["detail"]!);
        var corrected = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(corrected, JsonText.Options))
        {
            problem.WriteTo(json);
        }

        return corrected.WrittenSpan.ToArray();
    }

    /// <summary>Relays a body that is long, or of unknown length, chunk by chunk.</summary>
    private static async ValueTask StreamBodyAsync(Call call, HttpResponseMessage response)
    {
        try
        {
            await using var stream = await response.Content.ReadAsStreamAsync(call.Aborted);
            var buffer = new byte[RelayChunkBytes].AsMemory();
            while (await stream.ReadAsync(buffer, call.Aborted) is > 0 and var length)
            {
                // Pause while the caller is over its limit on read bytes.
                _ = await call.WaitForBalanceAsync(Limit.ReadBytes);
                // A response of known length is charged when it ends.
                call.ChargeResponse(call.Response.ContentLength is null ? length : 0);
                await call.Response.Body.WriteAsync(buffer[..length], call.Aborted);
            }
        }
        catch (Exception broken) when (broken is HttpRequestException or IOException or OperationCanceledException)
        {
            // Part of the response was sent, so closing the connection is the only way to signal that it is incomplete.
            call.Abort();
        }
    }
}
