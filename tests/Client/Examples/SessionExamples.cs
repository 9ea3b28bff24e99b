using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using RaftCluster.Client;

namespace RaftCluster.Tests.Client.Examples;

/// <summary>The web service of the page on sessions, which <c>MovingClientTests</c> runs.</summary>
internal static class SessionExamples
{
    public static void Serve(WebApplication app, RaftClusterClient client)
    {
        #region Cookie
        app.Use(
            (context, next) =>
            {
                var session = new ClientSession(context.Request.Cookies["raft"]);
                context.Features.Set(session);
                context.Response.OnStarting(() =>
                {
                    context.Response.Cookies.Append("raft", session.Token ?? "", new() { HttpOnly = true });
                    return Task.CompletedTask;
                });
                return next(context);
            }
        );
        app.MapPut(
            "/orders/{id}",
            async (string id, HttpContext context) =>
            {
                var options = new WriteOptions { Session = context.Features.Get<ClientSession>() };
                await client.Table("orders").PutAsync(id, """{"paid":true}"""u8.ToArray(), options);
            }
        );
        app.MapGet(
            "/orders/{id}",
            async (string id, HttpContext context) =>
            {
                var session = context.Features.Get<ClientSession>();
                var options = new ReadOptions { Session = session, Consistency = Consistency.Session };
                var found = await client.Table("orders").GetAsync(id, options);
                return found.Row is { } row ? Results.Text(row.Text) : Results.NotFound();
            }
        );
        #endregion
    }
}
