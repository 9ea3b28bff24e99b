using System.CommandLine;

namespace RaftCluster.Cli;

/// <summary>
/// The commands and options for sites, leaderless and sharded tables and devices. Only <c>--help all</c> shows them.
/// </summary>
internal static class ReplicationHelp
{
    private static readonly string[] _commands =
    [
        "site",
        "conflict",
        "placement",
        "device",
        "backup load",
        "row add-element",
        "row remove-element",
        "table compare",
        "table copies",
        "table holders",
        "table home",
        "table join",
        "table placement",
        "table share",
        "table unshare",
    ];

    private static readonly string[] _options =
    [
        "--accept-empty-tables",
        "--conflicts",
        "--leaderless",
        "--origin",
        "--r",
        "--replace-site",
        "--resolve",
        "--rows-later",
        "--site",
        "--sloppy",
        "--w",
        "--weight",
    ];

    /// <summary>
    /// Hides them in an ordinary command, and returns their names. Call it only when the help is written, because
    /// completion and suggestions skip what is hidden too.
    /// </summary>
    internal static string[] HideIn(Command command, string path)
    {
        if (_commands.Contains(path) || _commands.Contains(path.Split(' ')[0]))
        {
            return [];
        }

        List<Symbol> hidden =
        [
            .. command.Subcommands.Where(inner => _commands.Contains($"{path} {inner.Name}")),
            .. command.Options.Where(static option => _options.Contains(option.Name)),
        ];
        hidden.ForEach(static symbol => symbol.Hidden = true);
        return [.. hidden.Select(static symbol => symbol.Name)];
    }
}
