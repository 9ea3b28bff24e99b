using System.Buffers;
using System.Runtime.InteropServices;
using System.Text.Json;

namespace RaftCluster.Node.Api;

/// <summary>A batch that a change of leader has interrupted.</summary>
/// <param name="Decisions">The decisions so far, one for each of the <paramref name="Items"/>.</param>
/// <param name="Open">The items that the next leader must decide.</param>
internal sealed record BatchRemainder(BatchItem[] Items, Decision[] Decisions, BatchItem[] Open)
{
    /// <summary>The result so far, in which the open items are not applied.</summary>
    public Result.Batched ToResult(RequestContext request) =>
        new(BatchWrite.LatestRevision(Decisions) ?? request.Node.Store.Applied.Revision, Items, Decisions);

    /// <summary>A batch of the open items. Their text is unchanged, because idempotency keys are bound to it.</summary>
    public byte[] ToBody()
    {
        var body = new ArrayBufferWriter<byte>();
        using var json = new Utf8JsonWriter(body);
        json.WriteStartObject();
        json.WriteStartArray("items");
        foreach (var item in Open)
        {
            json.WriteRawValue(JsonMarshal.GetRawUtf8Value(item.Source), skipInputValidation: true);
        }

        json.WriteEndArray();
        if (Array.Exists(Open, static item => item.Original is not null))
        {
            json.WriteStartArray(BatchWrite.OriginalsMember);
            foreach (var item in Open)
            {
                json.WriteStringValue(item.Original is var (key, hash) ? $"{hash}{key}" : "");
            }

            json.WriteEndArray();
        }

        json.WriteEndObject();
        json.Flush();
        return body.WrittenSpan.ToArray();
    }
}
