using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl token set ISSUER:SUBJECT</c>: changes the limits of a user who signs in with a JWT. Such a user has no
/// token in the cluster, so the limits are stored in the issuer's definition.
/// </summary>
internal static class SubjectLimits
{
    /// <returns>The exit code; null if the name is not that of a user.</returns>
    internal static async Task<int?> TrySetAsync(
        CommandContext context,
        RaftClusterClient client,
        string name,
        TokenChange change
    )
    {
        var cancellation = context.Cancellation;
        // The name is a user's if it starts with an issuer's name, and no token has that name.
        if (
            name.Split(':', 2) is not [var issuerName, [_, ..] subject]
            || (await client.Issuers.ListAsync(cancellation)).FirstOrDefault(one => one.Name == issuerName)
                is not { } issuer
            || (await client.Tokens.ListAsync(cancellation)).Any(token => token.Name == name)
        )
        {
            return null;
        }

        if (change.Without is not null)
        {
            return context.Fail(
                ExitCodes.NotFound,
                "not-found",
                $"there is no token '{name}': for a signed-in user, only --limit can be changed"
            );
        }

        // Merge the change into the user's limits. A null value removes a limit.
        var all = issuer.SubjectLimits?.ToDictionary() ?? [];
        var limits = (all.GetValueOrDefault(subject)?.AsEnumerable() ?? [])
            .Where(limit => !change.Limits!.ContainsKey(limit.Key))
            .Concat(change.Limits!)
            .Where(static limit => limit.Value is not null)
            .ToDictionary();
        all[subject] = limits;
        if (limits.Count == 0)
        {
            all.Remove(subject);
        }

        var changed = await client.Issuers.UpdateAsync(
            issuer with
            {
                SubjectLimits = all.Count > 0 ? all : null,
            },
            cancellation
        );
        var pairs = limits.Select(static limit =>
            string.Create(CultureInfo.InvariantCulture, $"{limit.Key}={limit.Value}")
        );
        var text = limits.Count > 0 ? $"limits: {string.Join(' ', pairs)}" : "the limits of its issuer";
        await context.PrintAsync(changed, CliJson.Readable.IssuerInfo, text);
        return ExitCodes.Ok;
    }
}
