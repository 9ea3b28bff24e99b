using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using RaftCluster.Node.Http;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Features.Subscriptions;

internal static class SubscriptionResponses
{
    public static ValueTask WriteResponseAsync(Call call, SubscriptionDefined defined)
    {
        call.SetHeaders(defined.IsNew ? StatusCodes.Status201Created : StatusCodes.Status200OK, defined.Revision);

        // The response may contain a webhook's secret.
        CacheHeaders.ForbidStoring(call.Response);
        return call.EndJsonAsync(json =>
        {
            json.WriteString("name", defined.Name);
            json.WriteNumber("revision", defined.Row.Revision);
            json.WritePropertyName("definition");
            json.WriteRawValue(defined.Row.Value.Span, skipInputValidation: true);
            if (defined.Secret is not null)
            {
                json.WriteString("secret", defined.Secret);
            }
        });
    }

    public static ValueTask WriteResponseAsync(Call call, SubscriptionFound found) =>
        OkAsync(call, found.Status, StatusJson.Default.SubscriptionStatus);

    public static ValueTask WriteResponseAsync(Call call, SubscriptionsListed listed) =>
        OkAsync(
            call,
            new SubscriptionListBody(call.Api.Store.Applied.Revision, listed.Items),
            StatusJson.Default.SubscriptionListBody
        );

    public static ValueTask WriteResponseAsync(Call call, EventsTaken taken) =>
        EventResponse.EndAsync(
            call,
            (json, events) =>
            {
                // Without events there is no claim. "until" is how long the claim lasts.
                if (taken.Delivery is { } delivery)
                {
                    json.WriteNumber("claim", delivery.Claim);
                    json.WriteString("until", Duration.Format(taken.Until));
                }

                json.WriteStartArray("events");
                foreach (var one in taken.Delivery?.Events ?? [])
                {
                    events.Add(json, one.Json);
                }

                json.WriteEndArray();
                if (taken.IsPaused)
                {
                    json.WriteString("state", "paused");
                }
            }
        );

    public static ValueTask WriteResponseAsync(Call call, ClaimUpdated claim) =>
        claim.Until is { } until
            ? OkAsync(
                call,
                new ExtendedBody(claim.Claim, Duration.Format(until), claim.Open),
                StatusJson.Default.ExtendedBody
            )
            : OkAsync(call, new SettledBody(claim.Claim, claim.Open), StatusJson.Default.SettledBody);

    public static ValueTask WriteResponseAsync(Call call, LettersListed page) =>
        EventResponse.EndAsync(
            call,
            (json, events) =>
            {
                json.WriteStartArray("items");
                foreach (var (id, letter, eventJson) in page.Items)
                {
                    json.WriteStartObject();
                    json.WriteString("id", id);
                    json.WriteString("at", letter.At.UtcDateTime);
                    json.WriteNumber("attempts", letter.Attempts);
                    json.WriteString("why", letter.Why);
                    json.WritePropertyName("event");
                    events.Add(json, eventJson);
                    json.WriteEndObject();
                }

                json.WriteEndArray();
                if (page.Next is not null)
                {
                    json.WriteString("next", page.Next);
                }
            }
        );

    private static ValueTask OkAsync<T>(Call call, T body, JsonTypeInfo<T> type)
    {
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        return call.EndJsonAsync(body, type);
    }
}

internal sealed record SubscriptionListBody(long Revision, IReadOnlyList<SubscriptionStatus> Items);

internal sealed record SettledBody(
    [Described(SubscriptionSpec.ClaimNumber, Minimum = 1)] long Claim,
    [Described("The events still claimed.")] int Open
);

internal sealed record ExtendedBody(
    [Described(SubscriptionSpec.ClaimNumber, Minimum = 1)] long Claim,
    [Described(IsDuration = true)] string Until,
    int Open
);

/// <summary>Writes a state in lower case.</summary>
internal sealed class StateConverter() : JsonStringEnumConverter<SubscriptionState>(JsonNamingPolicy.CamelCase);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    Converters = [typeof(StateConverter)]
)]
[JsonSerializable(typeof(SubscriptionStatus))]
[JsonSerializable(typeof(SubscriptionListBody))]
[JsonSerializable(typeof(SettledBody))]
[JsonSerializable(typeof(ExtendedBody))]
internal sealed partial class StatusJson : JsonSerializerContext;
