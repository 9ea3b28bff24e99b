using System.Text;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Leases;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Locks;

namespace RaftCluster.Node.Http.Locks;

/// <summary><c>GET /v1/locks</c> and <c>HEAD</c>: all locks that are held, and those that guard rows while nobody holds them, by name.</summary>
/// <param name="prefix">How their names begin.</param>
/// <param name="start">The first name of the page; empty for the first page.</param>
/// <param name="limit">How many at most.</param>
internal sealed class ReadLocks(byte[] prefix, byte[] start, int limit) : RowsRead
{
    /// <summary>The parameters that it knows.</summary>
    private static readonly string[] _parameters = ["prefix", "start", "limit"];

    private const int MostAtOnce = 1000;

    /// <summary>Answers the request.</summary>
    public static ValueTask AnswerAsync(Call call)
    {
        byte[]? start = null;
        var problem = call.Query.TakeBound("prefix", out var prefix) ?? call.Query.TakeBound("start", out start);
        var limit = call.Query.Take("limit") is { } text ? Numbers.Read(text, 1, MostAtOnce) : MostAtOnce;
        problem = problem
            ?? (limit is null ? Problem.Malformed("limit", $"limit is a whole number from 1 to {MostAtOnce}") : null)
            ?? call.Query.RefuseRest(_parameters)
            ?? LeasePath.RefuseTerms(call.Terms);
        return problem is not null ? call.RefuseAsync(problem) : Reads.AnswerAsync(call, new ReadLocks(prefix ?? [], start ?? [], (int)limit!.Value));
    }

    /// <inheritdoc/>
    public override ValueTask ShowAsync(Call call, IRowReader view)
    {
        using (view)
        {
            var revision = view.Position.Revision;
            call.SetHeaders(StatusCodes.Status200OK, revision);
            return call.EndJsonAsync(json => Write(json, view, revision));
        }
    }

    private void Write(Utf8JsonWriter json, IRowReader view, long revision)
    {
        var range = KeyRange.Prefix(prefix);
        if (start.AsSpan().SequenceCompareTo(prefix) > 0)
        {
            range = range with { Start = start };
        }

        json.WriteNumber("revision", revision);
        json.WriteStartArray("items");
        var left = limit;
        string? next = null;
        foreach (var row in view.Range(SystemTables.Locks, range, revision))
        {
            var name = Encoding.UTF8.GetString(row.Key.Span);
            if (left-- == 0)
            {
                next = name;
                break;
            }

            json.WriteStartObject();
            Write(json, name, LockRow.Read(row.Value.Span));
            json.WriteEndObject();
        }

        json.WriteEndArray();
        if (next is not null)
        {
            json.WriteString("next", next);
        }
    }

    private static void Write(Utf8JsonWriter json, string name, LockRow row)
    {
        ReadLock.WriteHolding(json, name, row);
        json.WriteNumber("waiting", row.Waiters.Length);
    }
}
