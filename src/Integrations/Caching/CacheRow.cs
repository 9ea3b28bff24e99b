using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Client;

namespace RaftCluster.Extensions.Caching;

/// <summary>A stored cache entry. It contains either the value, or the id and chunk count of a large value.</summary>
/// <param name="Value">The value; empty for a large one, whose chunks are separate rows.</param>
/// <param name="Until">The absolute expiration in Unix milliseconds; null for none.</param>
/// <param name="Sliding">The sliding expiration in milliseconds; null for none.</param>
/// <param name="Id">The id of a large value's chunks; otherwise null.</param>
/// <param name="Parts">The number of those chunks; 0 if the value is in this row.</param>
internal sealed record CacheRow(ReadOnlyMemory<byte> Value, long? Until, long? Sliding, string? Id, int Parts)
{
    internal Expiry Expiry => new(Until, Sliding);

    /// <summary>Parses a row. Returns null if it is absent or not a cache entry; the next write replaces it.</summary>
    internal static CacheRow? Read(Row? row)
    {
        try
        {
            var entry = row is null ? null : JsonSerializer.Deserialize(row.Value.Span, CacheJson.Default.CacheRow);
            return entry is { Parts: >= 0 and <= ChunkedValues.MaxChunks } ? entry : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    internal byte[] ToJson() => JsonSerializer.SerializeToUtf8Bytes(this, CacheJson.Default.CacheRow);
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault
)]
[JsonSerializable(typeof(CacheRow))]
internal sealed partial class CacheJson : JsonSerializerContext;
