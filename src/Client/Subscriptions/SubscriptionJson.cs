using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftCluster.Client;

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    Converters = [
        typeof(WireTime),
        typeof(WordConverter<ChangeKind>),
        typeof(WordConverter<SubscriptionOrder>),
        typeof(WordConverter<SubscriptionOrigin>),
        typeof(WordConverter<SubscriptionFailure>),
        typeof(WordConverter<WebhookFormat>),
        typeof(WordConverter<SubscriptionState>),
    ]
)]
[JsonSerializable(typeof(SubscriptionStatus))]
[JsonSerializable(typeof(DefinedSubscription))]
[JsonSerializable(typeof(Settlement))]
internal sealed partial class SubscriptionJson : JsonSerializerContext
{
    internal static SubscriptionStatus StatusOf(JsonElement json) =>
        json.Deserialize(Default.SubscriptionStatus)! with
        {
            Json = json.GetRawText(),
        };

    internal static SubscriptionEvent EventOf(JsonElement json) =>
        new(
            json.GetProperty("id").GetString()!,
            json.GetProperty("revision").GetInt64(),
            json.GetProperty("at").GetDateTimeOffset(),
            json.TryGetProperty("attempt", out var attempt) ? attempt.GetInt32() : 1,
            // The feed's parser takes the member "revision" for the row's. Here it is the event's, so discard it.
            FeedLine.ChangeOf(json) with
            {
                RowRevision = null,
            }
        );

    internal static DeadLetter DeadLetterOf(JsonElement json) =>
        new(
            EventOf(json.GetProperty("event")),
            json.GetProperty("at").GetDateTimeOffset(),
            json.GetProperty("attempts").GetInt32(),
            json.TryGetProperty("why", out var why) ? why.GetString() : null
        )
        {
            Json = json.GetRawText(),
        };
}

/// <summary>The body of <c>settle</c>, and with the claim alone that of <c>extend</c>.</summary>
/// <param name="Claim">The claim's id.</param>
/// <param name="Done">The ids of the events that are done.</param>
/// <param name="Again">The events that have failed.</param>
/// <param name="Release">The ids of the events that were not started.</param>
internal sealed record Settlement(
    long Claim,
    IReadOnlyList<string>? Done = null,
    IReadOnlyList<Retry>? Again = null,
    IReadOnlyList<string>? Release = null
);

/// <summary>An event that failed, with the delay before its next attempt and the reason. Both are optional.</summary>
internal sealed record Retry(string Id, TimeSpan? After, string? Why);
