using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Tables;

namespace RaftCluster.Node.Http;

/// <summary>The body of a request about who leads: an object with one member that may be missing, a node's id.</summary>
internal static class LeadershipRequest
{
    private const int Longest = 4096;

    /// <summary>Reads it.</summary>
    /// <param name="call">The request.</param>
    /// <param name="name">What the member is called.</param>
    /// <returns>What is wrong with it, or the id (null when none was said), and the body for another node.</returns>
    public static async ValueTask<(Problem? Problem, string? Node, byte[] Body)> ReadAsync(Call call, string name)
    {
        if (call.Query.RefuseRest() is { } rest)
        {
            return (rest, null, []);
        }

        var (problem, body) = await RequestBody.ReadJsonAsync(call, call.Api.Options.MaxValue);
        if (problem is not null)
        {
            return (problem, null, []);
        }

        if (body.Length > Longest)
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
            return Refusals.OfInput(fault);
        }

        using var document = JsonDocument.Parse(body, StrictJson.Options);
        var reader = new ObjectReader(document.RootElement, inTextOrder: true);
        node = reader.Kind(name) == JsonValueKind.Null ? reader.Take(name)?.GetString() : reader.Text(name);
        reader.End();
        return reader.Fault switch
        {
            null => null,
            { Place: var place } when place.Length == 0 || place == name => Malformed(name),
            var unknown => Refusals.OfInput(unknown),
        };
    }

    private static Problem Malformed(string name) =>
        Problem.Malformed("body", $"the body is a JSON object such as {{\"{name}\":\"n2\"}}, or empty");
}
