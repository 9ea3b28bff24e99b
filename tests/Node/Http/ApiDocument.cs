using System.Text.Json;
using System.Text.RegularExpressions;
using RaftCluster.Node.Host;
using RaftCluster.Node.Http.OpenApi;

namespace RaftCluster.Tests.Node.Http;

/// <summary>The generated OpenAPI document, as a client reads it.</summary>
internal static class ApiDocument
{
    public static JsonElement Root { get; } = JsonElement.Parse(OpenApiDocument.Generate(NodeFeatures.AllRoutes));

    public static (string Verb, string Path, JsonElement Json)[] Operations { get; } =
    [
        .. from path in Root.GetProperty("paths").EnumerateObject()
        from verb in path.Value.EnumerateObject()
        where verb.Name != "parameters"
        select (verb.Name.ToUpperInvariant(), path.Name, verb.Value),
    ];

    /// <summary>The schema of a line of the change feed.</summary>
    public static JsonElement FeedLine =>
        OperationOf("GET", "/v1/changes")
            .GetProperty("responses")
            .GetProperty("200")
            .GetProperty("content")
            .GetProperty("application/x-ndjson")
            .GetProperty("schema");

    public static JsonElement Find(string reference) =>
        reference.Split('/').Skip(1).Aggregate(Root, (at, name) => at.GetProperty(name));

    public static JsonElement Resolve(JsonElement element) =>
        element.TryGetProperty("$ref", out var reference) ? Find(reference.GetString()!) : element;

    /// <summary>The problem codes that a response lists, one a paragraph.</summary>
    public static IEnumerable<string> CodesOf(JsonElement response) =>
        (response.TryGetProperty("description", out var own) ? own : Resolve(response).GetProperty("description"))
            .GetString()!
            .Split("\n\n")
            .Select(paragraph => paragraph.Split(':')[0]);

    public static JsonElement OperationOf(string verb, string target) =>
        Operations
            .Single(operation =>
                operation.Verb == verb
                && Regex.IsMatch(target.Split('?')[0], $"^{Regex.Replace(operation.Path, @"\{\w+\}", "[^/]+")}$")
            )
            .Json;

    /// <summary>Lists where an answer departs from the description of its operation.</summary>
    public static List<string> Departures(JsonElement operation, Answer answer, List<JsonElement> met)
    {
        if (!operation.GetProperty("responses").TryGetProperty($"{answer.Status}", out var stated))
        {
            return [$"the status {answer.Status} is not described"];
        }

        var response = Resolve(stated);
        var found = answer
            .Headers.Keys.Where(name =>
                name is "ETag" or "Location" or "Retry-After" || name.StartsWith("Raft-", StringComparison.Ordinal)
            )
            .Where(name => !response.GetProperty("headers").TryGetProperty(name, out _))
            .Select(name => $"the header {name} is not described")
            .ToList();
        if (answer.Bytes.Length == 0 || response.GetProperty("content").TryGetProperty("*/*", out _))
        {
            return found;
        }

        var type = answer["Content-Type"]!.Split(';')[0];
        if (!response.GetProperty("content").TryGetProperty(type, out var content))
        {
            return [$"{type} is not described"];
        }

        if (type is "application/json" or "application/problem+json")
        {
            found.AddRange(StrictSchema.Check(content.GetProperty("schema"), answer.Json, "answer", met));
        }

        if (type == "application/x-ndjson")
        {
            found.AddRange(
                answer
                    .Text.TrimEnd()
                    .Split('\n')
                    .SelectMany(line =>
                        StrictSchema.Check(content.GetProperty("schema"), JsonElement.Parse(line), "line", met)
                    )
            );
        }

        if (type == "application/problem+json" && !CodesOf(stated).Contains(answer.Code))
        {
            found.Add($"the problem {answer.Code} is not described");
        }

        return found;
    }
}
