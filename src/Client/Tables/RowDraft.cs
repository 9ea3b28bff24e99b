using System.Text.Json.Nodes;

namespace RaftCluster.Client;

/// <summary>
/// The JSON of a typed write. It may have columns that the caller's serializer omits. Some of those are optional: the
/// table may lack them, or have a default in place of a null.
/// </summary>
/// <param name="json">The row.</param>
/// <param name="isOptional">Whether a row may go without one of its columns.</param>
internal sealed class RowDraft(byte[] json, Func<JsonObject, string, bool> isOptional)
{
    internal byte[] Json { get; private set; } = json;

    /// <summary>Removes a column if it is optional, and returns whether it did.</summary>
    internal bool TryOmit(string column)
    {
        if (JsonNode.Parse(Json) is not JsonObject row || !row.ContainsKey(column) || !isOptional(row, column))
        {
            return false;
        }

        _ = row.Remove(column);
        Json = TypedJson.Bytes(row);
        return true;
    }

    /// <summary>Writes the row, and repeats that without each optional column that the table rejects.</summary>
    internal async Task<TResult> SendAsync<TResult>(Func<byte[], Task<TResult>> write)
    {
        using var scope = CallScope.Begin();
        while (true)
        {
            try
            {
                return await write(Json);
            }
            catch (RaftClusterException rejected) when (rejected.Problem is { Status: 400, Field: { } column })
            {
                if (!TryOmit(column))
                {
                    throw;
                }
            }
        }
    }
}
