namespace RaftCluster.Cli;

/// <summary>Compares the nodes' options. The nodes say which of them must match.</summary>
internal static class SettingChecks
{
    internal static IEnumerable<Finding> Of(IReadOnlyList<ExaminedNode> nodes)
    {
        var reporting = nodes.Where(node => node.Report is not null).ToList();
        var members = reporting.FindAll(node => !node.View.IsReplica);
        return [.. Authentication(reporting), .. Differences(members)];
    }

    private static IEnumerable<Finding> Authentication(List<ExaminedNode> nodes)
    {
        var (option, strict) = nodes.FindAll(RequiresTokens) is [_, ..] withTokens
            ? ("--admin-token-file", withTokens)
            : ("--tls-client-required", nodes.FindAll(node => node.HasSwitch("tls-client-required")));
        return from node in nodes
            where strict.Count > 0 && !strict.Contains(node)
            select new Finding(
                Severity.Critical,
                "authentication",
                node.Name,
                $"runs without {option}, unlike {NamesOf(strict)}: whoever can connect to it can read and write",
                $"Restart it with {option}. See docs/runbooks/RaftClusterNodeWithoutAuthentication.md."
            );

        static bool RequiresTokens(ExaminedNode node) => node.Report!.AdminTokenCount is not null;
    }

    private static IEnumerable<Finding> Differences(IEnumerable<ExaminedNode> nodes) =>
        from node in nodes
        from setting in node.Report!.Settings ?? []
        group (Node: node, Setting: setting) by setting.Name into option
        let values = option.GroupBy(each => each.Setting.Value, each => each.Node).ToList()
        where values.Count > 1
        let mustMatch = option.Any(each => each.Setting.MustMatch)
        select new Finding(
            mustMatch ? Severity.Warning : Severity.Note,
            "settings",
            Node: null,
            $"--{option.Key} differs: {string.Join("; ", values.Select(same => $"{same.Key} at {NamesOf(same)}"))}",
            mustMatch ? "Start all nodes with the same value, or the behaviour changes with the leader." : null
        );

    private static string NamesOf(IEnumerable<ExaminedNode> nodes) =>
        string.Join(", ", nodes.Select(node => node.Name));
}
