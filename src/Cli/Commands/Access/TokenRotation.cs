using System.CommandLine;
using System.Security.Cryptography;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl token rotate</c>: replaces the first token of the administrators' file. Nodes call each other with their
/// first token, so all must accept the new one before any sends it, and all must send it before any rejects the old.
/// </summary>
internal sealed class TokenRotation(Rotation rotation, string file)
{
    /// <summary>The name that nodes give to every token of their file.</summary>
    private const string FileTokenName = "admin-token-file";

    /// <summary>Marks the tokens that the last step removes, also those of a run that was interrupted.</summary>
    private const string Temporary = " # until 'raftctl token rotate' has ended";

    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        Rotation.CreateCommand(
            terminal,
            globals,
            "Replaces the administrators' token in --token-file and on all nodes, while the cluster serves.\n\n"
                + "--exec must make {files}/admin-token the node's --admin-token-file. That is a copy of --token-file.",
            async rotation =>
                rotation.Options.TokenFile is { } file
                    ? await new TokenRotation(rotation, file).RunAsync()
                    : Rotation.Refusal("name the administrators' file with --token-file or RAFT_TOKEN_FILE")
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

            reports = await rotation.ExamineAsync(client);
        }

        var text = TextFile.Read(file).ReplaceLineEndings("\n").TrimEnd('\n');
        if (await CheckNoTokenIsLostAsync(text, reports) is { } refusal)
        {
            return refusal;
        }

        var lines = text.Split('\n');
        var (number, old) = TokenLines.Of(text).First();
        var earlier = lines.Where(IsTemporary).Select(line => line[..^Temporary.Length]).ToList();

        // No request shows which token a node has first. So the second step adds a token only to be asked for.
        var (next, probe) = (NewToken(), NewToken());
        var failure =
            await StepAsync("accepts the new token", old, [.. earlier, next], next, isAccepted: true)
            ?? await StepAsync("sends the new token", next, [.. earlier, old, probe], probe, isAccepted: true)
            ?? await StepAsync("rejects the old token", next, [], old, isAccepted: false);
        if (failure is null)
        {
            await rotation.SayAsync("done", $"done: {file} has the new token");
        }

        return failure;

        async Task<Failure?> StepAsync(string goal, string first, string[] temporary, string asked, bool isAccepted)
        {
            lines[number - 1] = first;
            string[] content = [.. lines.Where(line => !IsTemporary(line)), .. temporary.Select(t => t + Temporary)];

            // The file keeps a token as long as any node has it, or a repeated run would take it for somebody else's.
            if (isAccepted)
            {
                await SaveAsync();
            }

            using var client = ClientWith(asked);
            var stopped = await rotation.StepAsync(
                goal,
                (_, folder) =>
                {
                    // The copy has the file's mode.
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
    /// The nodes' files are replaced, so a token that only they have would be revoked. A node reports no tokens, but
    /// their number.
    /// </summary>
    private async Task<Failure?> CheckNoTokenIsLostAsync(string text, Dictionary<string, NodeReport> reports)
    {
        foreach (var member in rotation.Members)
        {
            if (reports[member.Id].AdminTokenCount is not { } others)
            {
                await rotation.Context.Terminal.Error.WriteLineAsync(
                    $"raftctl: {member.Id} runs a release before 0.5.0; it loses any token that {file} lacks."
                );
                continue;
            }

            foreach (var token in TokenLines.Of(text).Select(line => line.Text).Distinct())
            {
                using var client = ClientWith(token);
                others -= await AcceptsAsync(client, member) ? 1 : 0;
            }

            if (others > 0)
            {
                return Rotation.Refusal(
                    $"{member.Id} has tokens that {file} lacks, and would lose them ({others}): "
                        + "add the other lines of its --admin-token-file to yours"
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
