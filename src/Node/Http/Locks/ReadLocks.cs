using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Leases;

namespace RaftCluster.Node.Http.Locks;

/// <summary><c>GET /v1/locks</c> and <c>HEAD</c>: all locks that are held, and those that guard rows while nobody holds them, by name.</summary>
internal static class ReadLocks
{
    /// <summary>The parameters that it knows.</summary>
    private static readonly string[] _parameters = ["prefix", "start", "limit"];

    public const int MostAtOnce = 1000;

    /// <summary>Answers the request.</summary>
    public static ValueTask AnswerAsync(Call call)
    {
        byte[]? start = null;
        var problem = call.Query.TakeBound("prefix", out var prefix) ?? call.Query.TakeBound("start", out start);
        var limit = call.Query.Take("limit") is { } text ? Numbers.Read(text, 1, MostAtOnce) : MostAtOnce;
        problem = problem
            ?? (limit is null ? Problem.Malformed("limit", $"limit is a whole number from 1 to {MostAtOnce}") : null)
            ?? call.Query.RefuseRest(_parameters)
            ?? LeasePath.RefuseOptions(call.Options);
        return problem is not null ? call.RefuseAsync(problem) : ReadPath.RunAsync(call, new LockListing(prefix ?? [], start ?? [], (int)limit!.Value));
    }

    public static ValueTask ShowAsync(Call call, Result.LocksListed page)
    {
        call.SetHeaders(StatusCodes.Status200OK, page.Revision);
        return call.EndJsonAsync(json =>
        {
            json.WriteNumber("revision", page.Revision);
            json.WriteStartArray("items");
            foreach (var (name, row, waiting) in page.Items)
            {
                json.WriteStartObject();
                ReadLock.WriteHolding(json, name, row);
                json.WriteNumber("waiting", waiting);
                json.WriteEndObject();
            }

            json.WriteEndArray();
            if (page.Next is not null)
            {
                json.WriteString("next", page.Next);
            }
        });
    }
}
