using System.Net;
using System.Text.Json;

namespace RaftCluster.Client;

internal sealed class SubscriptionCalls(Dispatcher dispatcher, Requests requests)
{
    internal const string Path = "/v1/subscriptions";

    /// <summary>
    /// Allows deep JSON, because a row may already be nested to the parser's default limit, and an event nests it
    /// further.
    /// </summary>
    private static readonly JsonDocumentOptions _deep = new() { MaxDepth = 256 };

    internal Dispatcher Dispatcher => dispatcher;

    internal TimeSpan Timeout => requests.Timeout;

    /// <summary>The calls of one worker, which belong to the user who starts it.</summary>
    internal SubscriptionCalls ForWork() => new(dispatcher.ForWork(), requests);

    /// <summary>Builds a read. The leader serves it, regardless of the client's default consistency.</summary>
    internal static Call Read(string name, string target) =>
        new(HttpMethod.Get, target) { Name = $"subscription.{name}", PrefersLeader = true };

    /// <summary>Builds an idempotent write.</summary>
    internal static Call Write(string name, HttpMethod method, string target, ReadOnlyMemory<byte> body = default) =>
        new(method, target)
        {
            Name = $"subscription.{name}",
            Body = body,
            ContentType = body.IsEmpty ? null : "application/json",
            PrefersLeader = true,
            IsRepeatable = true,
        };

    /// <summary>
    /// Parses a response. The dispatcher returns 404 and 412 as ordinary responses, but here a missing subscription or
    /// a failed precondition throws.
    /// </summary>
    internal static T Body<T>(Attempt.Responded response, Func<JsonElement, T> read)
    {
        if (response.Status is HttpStatusCode.NotFound or HttpStatusCode.PreconditionFailed)
        {
            throw new RaftClusterException(response.Failure, endpoint: null);
        }

        try
        {
            using var document = JsonDocument.Parse(response.Body, _deep);
            return read(document.RootElement);
        }
        catch (Exception broken)
            when (broken is JsonException or KeyNotFoundException or InvalidOperationException or FormatException)
        {
            throw Requests.Malformed("the JSON of a subscription", inner: broken);
        }
    }

    internal async Task<T> SendAsync<T>(Call call, Func<JsonElement, T> read, CancellationToken cancellationToken) =>
        Body(await dispatcher.SendAsync(call, cancellationToken), read);
}
