using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Http.Conflicts;

internal static class VersionResponses
{
    /// <summary>About how many bytes of JSON a version has besides its value.</summary>
    private const int OverheadPerVersion = 256;

    /// <summary>
    /// Responds with the versions of one row. A row that is deleted has no revision, and so no entity tag.
    /// </summary>
    public static ValueTask WriteResponseAsync(Call call, Result.VersionsFound found)
    {
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        if (found.RowRevision is { } revision)
        {
            call.Response.Headers.ETag = Call.ETag(revision);
        }

        var shape = new RowShape(found.Table.Definition);
        return LongResponse.EndAsync(call, json => Write(json, found.Row, shape), LengthOf(found.Row, shape));
    }

    /// <summary>
    /// Estimates the length of a row's versions in a response, including column defaults, which can make short rows
    /// long.
    /// </summary>
    public static long LengthOf(ConflictView row, RowShape shape) =>
        row.Key.Length
        + row.Context.Length
        + row.Length
        + (row.Versions.Count * (OverheadPerVersion + shape.MaxAddedBytes));

    /// <summary>Writes a row's context and versions into an open JSON object.</summary>
    public static void Write(Utf8JsonWriter json, ConflictView row, RowShape shape)
    {
        json.WriteString("context", row.Context);
        json.WriteStartArray("versions");
        foreach (var version in row.Versions)
        {
            Write(json, version, shape);
        }

        json.WriteEndArray();
    }

    private static void Write(Utf8JsonWriter json, VersionView version, RowShape shape)
    {
        json.WriteStartObject();
        json.WriteString("id", version.Id);
        json.WriteString("site", version.Site);
        json.WriteString("time", Locks.Instant.Format(version.Time));
        json.WritePropertyName("value");
        if (version.Value is { } value)
        {
            json.WriteRawValue(shape.Apply(value).Span, skipInputValidation: true);
        }
        else
        {
            json.WriteNullValue();
            json.WriteBoolean("deleted", true);
        }

        if (version.TtlMs is { } left)
        {
            json.WriteNumber("ttlMs", left);
        }

        json.WriteString(
            "state",
            version.State switch
            {
                VersionState.Current => "current",
                VersionState.Open => "open",
                _ => "lost",
            }
        );
        json.WriteEndObject();
    }
}
