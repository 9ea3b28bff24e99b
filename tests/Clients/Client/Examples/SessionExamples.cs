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
            async (context, next) =>
            {
                var sent = context.Request.Cookies["raft"];
                var session = new ClientSession(sent);
                context.Features.Set(session);
                context.Response.OnStarting(() =>
                {
                    // An unchanged token must not replace that of a parallel request.
                    if (session.Token is { } token && token != sent)
                    {
                        context.Response.Cookies.Append("raft", token, new() { HttpOnly = true });
                    }

                    return Task.CompletedTask;
                });
                try
                {
                    await next(context);
                }
                catch (RaftClusterException late) when (late.Code == "not-caught-up")
                {
                    // Her last site may be down. Her next request starts a new session.
                    session = new ClientSession();
                    context.Response.Cookies.Delete("raft");
                    context.Response.StatusCode = StatusCodes.Status503ServiceUnavailable;
                }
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
