using System.Text;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Access;

/// <summary><c>GET /v1/tokens</c> and <c>/v1/tokens/{name}</c>: what tokens there are, and what each may do. Nobody can be shown one again.</summary>
/// <param name="name">The one that is asked for; null for all.</param>
internal sealed class ReadTokens(string? name) : RowsRead
{
    /// <summary>Answers the request for all.</summary>
    public static ValueTask AnswerAsync(Call call) => AnswerAsync(call, null, null);

    /// <summary>Answers the request for one.</summary>
    public static ValueTask AnswerOneAsync(Call call)
    {
        var problem = TokenPath.Read(call, out var name);
        return AnswerAsync(call, name, problem);
    }

    /// <inheritdoc/>
    public override ValueTask ShowAsync(Call call, IRowReader view)
    {
        using (view)
        {
            var revision = view.Position.Revision;
            if (name is not null)
            {
                if (view.Get(SystemTables.Tokens, Encoding.UTF8.GetBytes(name), revision) is not { } row)
                {
                    return call.RefuseAsync(TokenRevocation.Absent(name) with { Revision = revision });
                }

                call.SetHeaders(StatusCodes.Status200OK, revision);
                return call.EndJsonAsync(json => WriteMembers(json, row));
            }

            call.SetHeaders(StatusCodes.Status200OK, revision);
            call.Response.ContentType = "application/json";
            return call.EndAsync(JsonText.Write(json =>
            {
                json.WriteStartObject();
                json.WriteNumber("revision", revision);
                json.WriteStartArray("items");
                foreach (var row in view.Range(SystemTables.Tokens, KeyRange.All, revision))
                {
                    json.WriteStartObject();
                    WriteMembers(json, row);
                    json.WriteEndObject();
                }

                json.WriteEndArray();
                json.WriteEndObject();
            }));
        }
    }

    private static ValueTask AnswerAsync(Call call, string? name, Problem? problem)
    {
        problem ??= call.Query.RefuseRest() ?? (DeleteRange.Conditions(call.Terms) is { } header
            ? Problem.Malformed(header, $"{header} is about a row; a token has no entity tag")
            : null);
        return problem is not null ? call.RefuseAsync(problem) : Reads.AnswerAsync(call, new ReadTokens(name));
    }

    private static void WriteMembers(Utf8JsonWriter json, Row row)
    {
        json.WriteString("name", Encoding.UTF8.GetString(row.Key.Span));
        TokenRow.Read(row.Value).WriteMembers(json);
        json.WriteNumber("revision", row.Revision);
    }
}
