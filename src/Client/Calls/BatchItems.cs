using System.Net;
using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Unicode;

namespace RaftCluster.Client;

/// <summary>
/// The JSON of one item of <c>POST /v1/batch</c>, and of its result. <see cref="WriteBatcher"/> sends several puts and
/// deletes in one such request, and their callers must not notice a difference.
/// </summary>
internal static class BatchItems
{
    /// <summary>
    /// Serializes an item. The output must be identical on every retry, because an idempotency key is bound to the
    /// request's text.
    /// </summary>
    internal static void Write(Utf8JsonWriter json, Call call)
    {
        var item = call.BatchItem!;
        json.WriteStartObject();
        json.WriteString("op", item.Operation);
        KeyText.Write(json, item.Key);
        if (item.Operation == "put")
        {
            if (Utf8.IsValid(item.Value.Span))
            {
                json.WriteString("value", item.Value.Span);
            }
            else
            {
                json.WriteBase64String("value64", item.Value.Span);
            }
        }

        if (item.ContentType is not null)
        {
            json.WriteString("contentType", item.ContentType);
        }

        if (call.IdempotencyKey is not null)
        {
            json.WriteString("idempotencyKey", call.IdempotencyKey);
        }

        json.WriteEndObject();
    }

    /// <summary>Builds the response that the node would have returned for the item if it had been sent alone.</summary>
    /// <param name="response">The response to the whole batch.</param>
    /// <param name="item">The item's result in that response.</param>
    internal static Attempt.Responded ResponseOf(Attempt.Responded response, JsonElement item)
    {
        var status = (HttpStatusCode)item.GetProperty("status").GetInt32();
        var problem = item.TryGetProperty("problem", out var problemJson)
            ? problemJson.Deserialize(ClientJson.Default.Problem)
            : null;

        // A batch reports the delete of a missing row as a success. Sent alone, it would get 404.
        if (item.TryGetProperty("deleted", out var deleted) && deleted.ValueKind == JsonValueKind.False)
        {
            status = HttpStatusCode.NotFound;
            problem = new Problem
            {
                Status = (int)status,
                Code = "absent",
                Outcome = Outcome.NotApplied,
            };
        }

        return response with
        {
            Status = status,
            Headers = response.Headers with { Replayed = item.TryGetProperty("replayed", out _) },
            Body = JsonMarshal.GetRawUtf8Value(item).ToArray(),
            Problem = problem,
        };
    }
}
