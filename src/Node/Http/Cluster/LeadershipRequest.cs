using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Http;

/// <summary>
/// Parses the body of a transfer, a failover or a drain: a JSON object with one optional member, a node's id.
/// </summary>
internal static class LeadershipRequest
{
    private const int MaxBodyLength = 4096;

    /// <summary>Reads and parses the body.</summary>
    /// <returns>The error, or else the id (null if none is given) and the raw body for forwarding.</returns>
    public static async ValueTask<(Problem? Problem, string? Node, byte[] Body)> ReadAsync(Call call, string name)
    {
        if (call.Query.RejectUnknown() is { } unknownParameter)
        {
            return (unknownParameter, null, []);
        }

        var (problem, body) = await RequestBody.ReadJsonAsync(call, call.Api.Options.MaxValue);
        if (problem is not null)
        {
            return (problem, null, []);
        }

        if (body.Length > MaxBodyLength)
        {
            return (Malformed(name), null, []);
        }

        problem = Read(body, name, out var node);
        return (problem, node, body);
    }

    private static Problem? Read(byte[] body, string name, out string? node)
    {
        node = null;
        if (body.Length == 0)
        {
            return null;
        }

        if (StrictJson.Check(body) is { } fault)
        {
            return Rejections.OfInput(fault);
        }

        using var document = JsonDocument.Parse(body, StrictJson.Options);
        var reader = new ObjectReader(document.RootElement, inTextOrder: true);

        // An explicit null means no id. It is still read, because End reports unread members as unknown.
        node = reader.Kind(name) == JsonValueKind.Null ? reader.Optional(name)?.GetString() : reader.Text(name);
        reader.End();
        return reader.Fault switch
        {
            null => null,
            // The body is no object, or the id is no string. The message then shows an example.
            { Path: var path } when path.Length == 0 || path == name => Malformed(name),
            var unknown => Rejections.OfInput(unknown),
        };
    }

    private static Problem Malformed(string name) =>
        Problem.Malformed("body", $"the body must be a JSON object such as {{\"{name}\":\"n2\"}}, or empty");
}
