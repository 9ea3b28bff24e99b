using System.Security.Claims;
using RaftCluster.Client;

namespace RaftCluster.Samples.Service;

/// <summary>Logins that every instance accepts, because the instances share their Data Protection keys.</summary>
internal static class Logins
{
    private const int MaxPerMinute = 5;

    internal static void MapLogins(this WebApplication app)
    {
        app.MapPost(
            "/login/{user}",
            async (string user, RaftClusterClient client, CancellationToken aborted) =>
            {
                var perMinute = new WriteOptions { TimeToLive = TimeSpan.FromMinutes(1) };
                if ((await client.AddAsync($"shop/logins/{user}", 1, perMinute, aborted)).Value > MaxPerMinute)
                {
                    return Results.StatusCode(StatusCodes.Status429TooManyRequests);
                }

                // A real service checks the user's password here.
                return Results.SignIn(
                    new ClaimsPrincipal(new ClaimsIdentity([new Claim(ClaimTypes.Name, user)], "sample"))
                );
            }
        );
        app.MapGet(
            "/me",
            (ClaimsPrincipal user) => user.Identity?.Name is { } name ? Results.Text(name) : Results.Unauthorized()
        );
    }
}
