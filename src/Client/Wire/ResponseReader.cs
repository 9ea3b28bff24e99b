using System.Globalization;
using System.Net.Http.Headers;
using System.Text.Json;

namespace RaftCluster.Client;

internal static class ResponseReader
{
    /// <summary>A body up to this length arrives in a few packets, so its progress is not tracked.</summary>
    private const int ShortBody = 4 << 10;

    /// <summary>
    /// The maximum buffer to allocate on the strength of Content-Length, before the bytes have arrived.
    /// </summary>
    private const int MaxFirstBufferLength = 4 << 20;

    /// <summary>Reads a response, and reports its progress to the attempt's timer, if there is one.</summary>
    /// <remarks><paramref name="max"/> is the maximum length of the body in bytes; null for no limit.</remarks>
    internal static async Task<Attempt.Responded> ReadAsync(
        HttpResponseMessage response,
        TimeProvider time,
        AttemptTimer? timer,
        int? max,
        CancellationToken cancellation
    )
    {
        timer?.Received();
        var content = response.Content;
        var body =
            max is null && content.Headers.ContentLength <= ShortBody
                ? await content.ReadAsByteArrayAsync(cancellation)
                : await ReadLongAsync(content, max ?? Array.MaxLength, timer, cancellation);
        return new Attempt.Responded(
            response.StatusCode,
            Headers(response),
            body,
            (int)response.StatusCode >= 400 ? ProblemIn(response, body) : null,
            RetryAfter(response.Headers.RetryAfter, time)
        );
    }

    /// <summary>Reads a body piece by piece, and reports each piece to the timer as progress.</summary>
    /// <exception cref="ResponseTooLongException">The body exceeds the limit.</exception>
    private static async Task<byte[]> ReadLongAsync(
        HttpContent content,
        int maxLength,
        AttemptTimer? timer,
        CancellationToken cancellation
    )
    {
        var contentLength = content.Headers.ContentLength;
        await using var body = await content.ReadAsStreamAsync(cancellation);
        var buffer = new byte[Math.Clamp(contentLength ?? ShortBody, 1, MaxFirstBufferLength)];
        var length = 0;
        // Without a Content-Length, the loop runs until the stream ends.
        while (length != contentLength)
        {
            if (length == buffer.Length)
            {
                Array.Resize(ref buffer, (int)Math.Min(2L * length, contentLength ?? Array.MaxLength));
            }

            var count = await body.ReadAsync(buffer.AsMemory(length), cancellation);
            if (count == 0)
            {
                break;
            }

            timer?.Received();
            length += count;
            if (length > maxLength)
            {
                throw new ResponseTooLongException();
            }
        }

        Array.Resize(ref buffer, length);
        return buffer;
    }

    private static ResponseHeaders Headers(HttpResponseMessage response)
    {
        var headers = response.Headers;
        return new ResponseHeaders(
            First(headers, "Raft-Session"),
            First(headers, "Raft-Node"),
            First(headers, "Raft-Leader"),
            Number(First(headers, "Raft-Revision")),
            Number(First(headers, "Raft-Term")),
            Number(First(headers, "Raft-Staleness")) is { } ms ? TimeSpan.FromMilliseconds(ms) : null,
            Number(First(headers, "ETag")?.Trim('"')),
            Number(First(headers, "Raft-Version")),
            response.Content.Headers.NonValidated.TryGetValues("Content-Type", out var type) ? type.ToString() : null
        )
        {
            IsSlow = First(headers, "Raft-Slow") == "true",
            Replayed = First(headers, "Raft-Replayed") == "true",
            Lease = Number(First(headers, "Raft-Lease")),
            TimeLeft = Number(First(headers, "Raft-Ttl")) is { } left ? TimeSpan.FromMilliseconds(left) : null,
            Location = First(headers, "Location"),
            Copies = CopyCount.Read(First(headers, "Raft-Copies"), Number(First(headers, "Raft-Stand-Ins"))),
            Warning = First(headers, "Warning")?.Split('"') is [_, var text, ..] ? text : null,
            Scanned = Number(First(headers, "Raft-Scanned")),
            Covers = First(headers, "Raft-Covers"),
            Context = First(headers, "Raft-Context"),
            Conflicts = int.CreateSaturating(Number(First(headers, "Raft-Conflicts")) ?? 0),
        };
    }

    /// <summary>Parses the error in a response's body; null if the body has none.</summary>
    private static Problem? ProblemIn(HttpResponseMessage response, byte[] body)
    {
        if (
            body.Length == 0
            || response.Content.Headers.ContentType?.MediaType is not ("application/problem+json" or "application/json")
        )
        {
            return null;
        }

        try
        {
            var problem = JsonSerializer.Deserialize(body, ClientJson.Default.Problem);
            return problem is null ? null : problem with { Status = (int)response.StatusCode };
        }
        catch (JsonException)
        {
            // The body came from a proxy, not a node, so only the status counts.
            return null;
        }
    }

    private static TimeSpan? RetryAfter(RetryConditionHeaderValue? header, TimeProvider time) =>
        header switch
        {
            { Delta: { } delta } => delta,
            { Date: { } date } when date > time.GetUtcNow() => date - time.GetUtcNow(),
            _ => null,
        };

    private static string? First(HttpResponseHeaders headers, string name) =>
        headers.NonValidated.TryGetValues(name, out var values) ? values.ToString() : null;

    private static long? Number(string? text) =>
        long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null;
}
