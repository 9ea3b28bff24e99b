using System.Text.Json;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Indexes;

/// <summary>The table of the workload <c>indexed</c>. Each of its two indexes has the name of its column.</summary>
internal static class IndexedTable
{
    public const string Name = "indexed";
    public const string Path = $"/v1/tables/{Name}";

    /// <summary>The unique index. It stays for the whole run.</summary>
    public const string Email = "email";

    /// <summary>The index that is dropped and built again.</summary>
    public const string Age = "age";

    public const string AgeDefinition = """{"columns":["age"]}""";

    /// <summary>The rows that writers contend for are younger than this.</summary>
    public const int Ages = 20;

    private const string Columns = """
        {"columns":[{"name":"email","type":"string","nullable":true},{"name":"age","type":"number"}]}
        """;

    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(30);

    /// <summary>Defines the table and its indexes, and returns false if the program is too old for them.</summary>
    /// <exception cref="HarnessException">The node rejected them, although no fault is active yet.</exception>
    public static async Task<bool> DefineAsync(ClientWorld world)
    {
        using var connection = new HttpConnection(world.Nodes[0].Http, _timeLimit);
        await TableClient.DefineAsync(world, Path, Columns);
        return (await connection.SendAsync("GET", $"{Path}/indexes", body: null)).Status is not (400 or 404)
            && await TableClient.DefineAsync(
                world,
                $"{Path}/indexes/{Email}",
                """{"columns":["email"],"unique":true}"""
            )
            && await TableClient.DefineAsync(world, $"{Path}/indexes/{Age}", AgeDefinition);
    }

    /// <summary>Has every node compare both indexes with its rows, once the last build and sweep have ended.</summary>
    public static async Task<List<Violation>> VerifyAsync(ClientWorld world, TimeSpan bound)
    {
        List<Violation> found = [];
        await Until.IsAsync(
            bound,
            async () =>
            {
                found.Clear();
                foreach (var node in world.Nodes)
                {
                    foreach (var index in (string[])[Email, Age])
                    {
                        if (await FindFlawAsync(node, index) is { } flaw)
                        {
                            found.Add(new(Promise.IndexesMatchRows, $"{index} on {node.Id}", "a clean verify", flaw));
                        }
                    }
                }

                return found.Count == 0;
            }
        );
        return found;
    }

    private static async Task<string?> FindFlawAsync(NodeProcess node, string index)
    {
        using var connection = new HttpConnection(node.Http, _timeLimit);
        try
        {
            var answer = await connection.SendAsync("POST", $"{Path}/indexes/{index}/verify", "");
            if (answer.Status == 404 && index == Age)
            {
                // The run has ended between a drop and the next build.
                await connection.SendAsync("PUT", $"{Path}/indexes/{Age}", AgeDefinition);
            }

            return answer.Status == 200 && IsClean(JsonElement.Parse(answer.Body)) ? null : answer.Text;
        }
        catch (Exception silent) when (silent is IOException or NotSentException or TimeoutException)
        {
            return silent.Message;
        }
    }

    private static bool IsClean(JsonElement verified) =>
        verified.GetProperty("missing").GetInt64() == 0 && verified.GetProperty("extra").GetInt64() == 0;
}
