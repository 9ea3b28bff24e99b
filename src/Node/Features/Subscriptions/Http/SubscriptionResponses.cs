using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Node.Http;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>Writes the responses about subscriptions.</summary>
internal static class SubscriptionResponses
{
    public static ValueTask WriteResponseAsync(Call call, SubscriptionDefined defined)
    {
        call.SetHeaders(defined.IsNew ? StatusCodes.Status201Created : StatusCodes.Status200OK, defined.Revision);

        // The response may contain a webhook's secret.
        call.Response.Headers.CacheControl = "no-store";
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

    public static ValueTask WriteResponseAsync(Call call, SubscriptionFound found)
    {
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        return ResponseJson.EndAsync(call, found.Status, StatusJson.Default.SubscriptionStatus);
    }

    public static ValueTask WriteResponseAsync(Call call, SubscriptionsListed listed) =>
        OkAsync(
            call,
            json =>
            {
                json.WriteNumber("revision", call.Api.Store.Applied.Revision);
                json.WriteStartArray("items");
                foreach (var status in listed.Items)
                {
                    JsonSerializer.Serialize(json, status, StatusJson.Default.SubscriptionStatus);
                }

                json.WriteEndArray();
            }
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
        OkAsync(
            call,
            json =>
            {
                json.WriteNumber("claim", claim.Claim);
                if (claim.Until is { } until)
                {
                    json.WriteString("until", Duration.Format(until));
                }

                // The number of events that the claim still covers.
                json.WriteNumber("open", claim.Open);
            }
        );

    /// <summary>Writes a page of dead letters.</summary>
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

    private static ValueTask OkAsync(Call call, Action<Utf8JsonWriter> write)
    {
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        return call.EndJsonAsync(write);
    }
}

/// <summary>Writes a state in lower case.</summary>
internal sealed class StateConverter() : JsonStringEnumConverter<SubscriptionState>(JsonNamingPolicy.CamelCase);

/// <summary>The JSON serializer context for a subscription's status.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    Converters = [typeof(StateConverter)]
)]
[JsonSerializable(typeof(SubscriptionStatus))]
internal sealed partial class StatusJson : JsonSerializerContext;
