using System.Net;
using System.Security.Cryptography;
using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;
using RaftCluster.Client;
using RaftCluster.Testing;

namespace RaftCluster.Tests.Client.Examples;

/// <summary>The server that acts for its users, and its test, which <c>UsersServerTests</c> runs.</summary>
internal static class ServerExamples
{
    internal static void Serve(WebApplication app, RaftClusterClient client)
    {
        #region usersserver
        app.MapGet("/notes/{**key}", (string key, HttpRequest request) => AsUserAsync(request, async notes =>
            (await notes.GetAsync(key)).Row is { } row ? Results.Text(row.Text, "application/json") : Results.NotFound()));
        app.MapPut("/notes/{**key}", (string key, string text, HttpRequest request) => AsUserAsync(request, async notes =>
        {
            await notes.PutAsync(key, JsonSerializer.SerializeToUtf8Bytes(new { text }));
            return Results.NoContent();
        }));

        async Task<IResult> AsUserAsync(HttpRequest request, Func<TableClient, Task<IResult>> act)
        {
            try
            {
                return request.Headers.Authorization.ToString().Split(' ') is ["Bearer", { Length: > 0 } jwt]
                    ? await act(client.As(jwt).Table("notes"))
                    : Results.Unauthorized();
            }
            catch (RaftClusterException denied) when (denied.Problem?.Status is 401 or 403)
            {
                return Results.StatusCode(denied.Problem.Status);
            }
        }
        #endregion
    }

    internal static async Task TestAsync(string tokenFile, Func<TestCluster, Task<HttpClient>> startServer)
    {
        #region usersrules
        var issuer = new IssuerDefinition("https://id.example", Audience: "raft")
        {
            Rules =
            [
                new(TokenRole.Write, On: ["notes/user/{sub}/"]),
                new(TokenRole.Write, On: ["notes/team/{/groups}/"]),
            ],
        };
        #endregion
        #region userstest
        await File.WriteAllTextAsync(tokenFile, RandomNumberGenerator.GetHexString(64));
        await using var cluster = await TestCluster.StartAsync(1, new() { Arguments = ["--admin-token-file", tokenFile] });
        using var key = RSA.Create(2048);
        var jwk = JsonWebKeyConverter.ConvertFromRSASecurityKey(new(key.ExportParameters(includePrivateParameters: false)));
        var keys = JsonElement.Parse($$"""{"keys":[{"kty":"RSA","n":"{{jwk.N}}","e":"{{jwk.E}}"}]}""");
        await cluster.Client.Issuers.DefineAsync("app", issuer with { Keys = keys });
        await cluster.Client.Tables.EnsureSchemaAsync("notes", new TableDefinition());
        using var http = await startServer(cluster); // Your server, with cluster.ConnectionString.

        SignIn("ada", "red");
        Assert.Equal(HttpStatusCode.NoContent, (await http.PutAsync("/notes/team/red/1?text=Hi", null)).StatusCode);
        SignIn("ben", "red");
        Assert.Equal("""{"text":"Hi"}""", await http.GetStringAsync("/notes/team/red/1"));
        SignIn("eve", "blue");
        Assert.Equal(HttpStatusCode.Forbidden, (await http.GetAsync("/notes/team/red/1")).StatusCode);

        void SignIn(string user, params string[] groups) =>
            http.DefaultRequestHeaders.Authorization = new("Bearer", new JsonWebTokenHandler().CreateToken(
                new SecurityTokenDescriptor
                {
                    Issuer = issuer.Issuer,
                    Audience = issuer.Audience,
                    Claims = new Dictionary<string, object> { ["sub"] = user, ["groups"] = groups },
                    SigningCredentials = new(new RsaSecurityKey(key), SecurityAlgorithms.RsaSha256),
                }));
        #endregion
    }
}
