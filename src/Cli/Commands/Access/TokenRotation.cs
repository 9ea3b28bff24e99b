using System.CommandLine;
using System.Security.Cryptography;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl token rotate</c>: replaces the administrators' token, the first line of the <c>--admin-token-file</c>
/// that every node has. A node accepts all tokens of its file, and sends the first one when it calls another node. So
/// the rotation installs three versions of the file, each on all nodes before the next: the old token followed by the
/// new one, the new token followed by the old one, and the new token alone.
/// </summary>
internal sealed class TokenRotation(Rotation rotation, string file)
{
    /// <summary>The name that nodes give to every token of their file.</summary>
    private const string FileTokenName = "admin-token-file";

    /// <summary>
    /// The comment on those lines of the file that the last step removes. It also identifies such lines from a run that
    /// was interrupted.
    /// </summary>
    private const string Temporary = " " + RotationMark.OfToken;

    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        Rotation.CreateCommand(
            terminal,
            globals,
            "Replaces the administrators' token in --token-file and on all nodes, while the cluster stays "
                + "online.\n\n"
                + "--exec must install {files}/admin-token as the node's --admin-token-file. That is a copy of "
                + "--token-file.",
            async rotation =>
                rotation.Options.TokenFile is { } file
                    ? await new TokenRotation(rotation, file).RunAsync()
                    : Rotation.Refusal("specify the admin token file with --token-file or RAFT_TOKEN_FILE")
        );

    private static string NewToken() => RandomNumberGenerator.GetHexString(64, lowercase: true);

    private async Task<Failure?> RunAsync()
    {
        Dictionary<string, NodeReport> reports;
        using (var client = new RaftClusterClient(rotation.Options))
        {
            if ((await client.WhoAmIAsync(rotation.Context.Cancellation)).Name != FileTokenName)
            {
                return Rotation.Refusal($"the first token of {file} is not from the nodes' --admin-token-file");
            }

            reports = await rotation.ExamineAsync(client, isForTokens: true);
        }

        var text = TextFile.Read(file).ReplaceLineEndings("\n").TrimEnd('\n');
        if (await CheckNoTokenIsLostAsync(text, reports) is { } refusal)
        {
            return refusal;
        }

        var lines = text.Split('\n');
        var (lineNumber, old) = TokenLines.Of(text).First();
        var leftovers = lines.Where(IsTemporary).Select(line => line[..^Temporary.Length]).ToList();

        // No request shows which token a node has first. So the second version of the file also has a throwaway token,
        // the probe. A node that accepts the probe has loaded that version.
        var (next, probe) = (NewToken(), NewToken());
        var failure =
            await StepAsync("accepts the new token", old, [.. leftovers, next], next, isAccepted: true)
            ?? await StepAsync("sends the new token", next, [.. leftovers, old, probe], probe, isAccepted: true)
            ?? await StepAsync("rejects the old token", next, temporary: [], old, isAccepted: false);
        if (failure is null)
        {
            await rotation.SayAsync("done", $"done: {file} has the new token");
        }

        return failure;

        // Installs one version of the file, with "first" as its first token and the temporary ones at its end. A node
        // has loaded it once the token "asked" is accepted or rejected, as "isAccepted" says.
        async Task<Failure?> StepAsync(string goal, string first, string[] temporary, string asked, bool isAccepted)
        {
            lines[lineNumber - 1] = first;
            string[] content = [.. lines.Where(line => !IsTemporary(line)), .. temporary.Select(t => t + Temporary)];

            // The operator's file must have each token for as long as any node has it. Otherwise a repeated run would
            // take the token for somebody else's, and refuse to go on. So save before adding one, and after removing
            // one.
            if (isAccepted)
            {
                await SaveAsync();
            }

            using var client = ClientWith(asked);
            var stopped = await rotation.StepAsync(
                goal,
                (_, folder) =>
                {
                    // Copy the file first, so that the new one gets its permissions.
                    var copy = Path.Combine(folder, "admin-token");
                    File.Copy(file, copy);
                    File.WriteAllLines(copy, content);
                },
                async member => await AcceptsAsync(client, member) == isAccepted
            );
            if (stopped is null && !isAccepted)
            {
                await SaveAsync();
            }

            return stopped;

            // Written in place, so that the file keeps its owner and its mode.
            Task SaveAsync() => File.WriteAllLinesAsync(file, content, CancellationToken.None);
        }

        static bool IsTemporary(string line) => line.EndsWith(Temporary, StringComparison.Ordinal);
    }

    /// <summary>
    /// Refuses the rotation if a node has a token that the operator's file lacks, because replacing the node's file
    /// would revoke it. A node reports only the number of its tokens, so this counts how many of the file's it accepts.
    /// </summary>
    private async Task<Failure?> CheckNoTokenIsLostAsync(string text, Dictionary<string, NodeReport> reports)
    {
        foreach (var member in rotation.Members)
        {
            if (reports[member.Id].AdminTokenCount is not { } unknownTokens)
            {
                return Rotation.Refusal($"{member.Id} runs without --admin-token-file: restart it with that option");
            }

            foreach (var token in TokenLines.Of(text).Select(line => line.Text).Distinct())
            {
                using var client = ClientWith(token);
                unknownTokens -= await AcceptsAsync(client, member) ? 1 : 0;
            }

            if (unknownTokens > 0)
            {
                return Rotation.Refusal(
                    $"{member.Id} has tokens that {file} lacks, and the rotation would remove them "
                        + $"({unknownTokens}): add the other lines of its --admin-token-file to yours"
                );
            }
        }

        return null;
    }

    private RaftClusterClient ClientWith(string token) =>
        new(rotation.Options with { Token = token, TokenFile = null });

    private async Task<bool> AcceptsAsync(RaftClusterClient client, ListedMember member)
    {
        try
        {
            _ = await rotation.ReportOfAsync(client, member);
            return true;
        }
        catch (RaftClusterException rejected) when (rejected.Code == "unauthenticated")
        {
            return false;
        }
    }
}
