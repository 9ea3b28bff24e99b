using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Auditing;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Migrations;

/// <summary>
/// Finds out how a data directory was protected when its identity does not say so, because a release before 0.8.0 has
/// run it. The audit log has the options of each start, and the stored address shows TLS even if that log is gone.
/// </summary>
internal static class AuditedStarts
{
    /// <param name="self">The node with its stored addresses.</param>
    /// <param name="path">Its audit log.</param>
    public static LastStart Last(Member self, string path)
    {
        // Only --insecure can have let a node advertise plain HTTP to other machines.
        var last = LastStart.At(self.Url);
        last = last with { Insecure = !last.RequiresTls && LastStart.IsRemote(self) };
        for (var number = AuditFile.MaxRotatedFiles; number >= 0; number--)
        {
            foreach (var line in ReadStarts(number == 0 ? path : $"{path}.{number}"))
            {
                try
                {
                    var entry = JsonElement.Parse(line);
                    last = entry.GetProperty("node").ValueEquals(self.Id) ? After(last, entry, self) : last;
                }
                catch (Exception torn) when (torn is JsonException or KeyNotFoundException or InvalidOperationException)
                {
                    // A crash has cut the line off.
                }
            }
        }

        return last;
    }

    private static List<string> ReadStarts(string path)
    {
        try
        {
            var lines = File.Exists(path) ? File.ReadLines(path) : [];
            return [.. lines.Where(line => HasAction(line, "node.start") || HasAction(line, "restore"))];
        }
        catch (Exception unread) when (AuditLog.IsFailure(unread))
        {
            return [];
        }

        static bool HasAction(string line, string action) =>
            line.Contains($"\"action\":\"{action}\"", StringComparison.Ordinal);
    }

    private static LastStart After(LastStart before, JsonElement entry, Member self)
    {
        if (entry.GetProperty("action").ValueEquals("restore"))
        {
            // A restore takes any address without --insecure.
            return LastStart.At(self.Url);
        }

        var options = entry.GetProperty("options");
        return before.Then(
            new LastStart
            {
                TlsCert = PathOf("tls-cert"),
                TlsKey = PathOf("tls-key"),
                TlsCa = PathOf("tls-ca"),
                TlsName = TextOf("tls-name"),
                TlsOptional = IsOn("tls-optional"),
                TlsClientCa = PathOf("tls-client-ca"),
                TlsClientRequired = IsOn("tls-client-required"),
                AdminTokenFile = PathOf("admin-token-file") ?? PathOf("join-token-file"),
                Listen = TextOf("listen"),
                Production = "production".Equals(TextOf("profile"), StringComparison.OrdinalIgnoreCase),
                Insecure = IsOn("insecure"),
                HasInsecureOption = IsOn("insecure"),
            }
        );

        string? TextOf(string name) => options.TryGetProperty(name, out var value) ? value.GetString() : null;

        bool IsOn(string name) => TextOf(name) is { } text && OptionReader.ParseSwitch(text) is true;

        // The log hides the paths of secrets, and does not say what a relative path starts from.
        string? PathOf(string name) =>
            TextOf(name) is var text && (text is null || Path.IsPathRooted(text)) ? text : LastStart.UnknownPath;
    }
}
