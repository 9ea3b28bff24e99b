using System.Text.Json;
using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http.Access;

/// <summary>
/// <c>GET /v1/tokens</c> and <c>/v1/tokens/{name}</c>: lists the tokens and their rights. Secrets are never returned.
/// </summary>
internal static class ReadTokens
{
    public static ValueTask RespondAsync(Call call) => RespondAsync(call, name: null, problem: null);

    public static ValueTask RespondWithOneAsync(Call call)
    {
        var problem = TokenPath.Read(call, out var name);
        return RespondAsync(call, name, problem);
    }

    /// <summary>Writes the response for one token, once <see cref="ReadPath"/> has read it.</summary>
    public static ValueTask WriteResponseAsync(Call call, Result.TokenFound found)
    {
        call.SetHeaders(StatusCodes.Status200OK, found.Revision);
        return call.EndJsonAsync(json => WriteMembers(json, found.Token));
    }

    /// <summary>Writes the list of tokens, once <see cref="ReadPath"/> has read it.</summary>
    public static ValueTask WriteResponseAsync(Call call, Result.TokensListed tokens)
    {
        call.SetHeaders(StatusCodes.Status200OK, tokens.Revision);
        return call.EndJsonAsync(json =>
        {
            json.WriteNumber("revision", tokens.Revision);
            json.WriteStartArray("items");
            foreach (var token in tokens.Items)
            {
                json.WriteStartObject();
                WriteMembers(json, token);
                json.WriteEndObject();
            }

            json.WriteEndArray();
        });
    }

    /// <summary>
    /// Reads one token, or all of them if <paramref name="name"/> is null. <paramref name="problem"/> is an error in
    /// the path, if there is one.
    /// </summary>
    private static ValueTask RespondAsync(Call call, string? name, Problem? problem)
    {
        problem ??= call.Query.RejectUnknown();
        return problem is not null
            ? call.RejectAsync(problem)
            : ReadPath.RunAsync(call, name is null ? new TokenListing() : new TokenLookup(name));
    }

    private static void WriteMembers(Utf8JsonWriter json, NamedToken named)
    {
        json.WriteString("name", named.Name);
        named.Token.WriteMembers(json);
        if (!named.Token.Roles.IsEmpty)
        {
            json.WriteStartArray("roles");
            foreach (var role in named.Token.Roles)
            {
                json.WriteStringValue(role.Name);
            }

            json.WriteEndArray();
        }

        json.WriteNumber("revision", named.Revision);
    }
}
