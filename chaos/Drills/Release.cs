namespace RaftCluster.Chaos.Drills;

/// <summary>The programs of one release.</summary>
/// <param name="Folders">The directories that have <c>raftcluster-node</c> and <c>raftctl</c>.</param>
internal sealed record Release(IReadOnlyList<string> Folders)
{
    private static readonly (string Program, string Project)[] _programs =
    [
        ("raftcluster-node", "Node"),
        ("raftctl", "Cli"),
    ];

    /// <summary>Finds the programs in an unpacked package, or in a source tree that has been built.</summary>
    /// <exception cref="HarnessException">One is missing.</exception>
    public static Release In(string folder) =>
        new([
            .. _programs
                .Select(each =>
                    Array.Find(
                        [folder, Path.Combine(folder, "src", each.Project, "bin/Release/net11.0")],
                        place => File.Exists(Path.Combine(place, each.Program))
                    ) ?? throw new HarnessException($"there is no {each.Program} in '{folder}'") { IsUsage = true }
                )
                .Distinct(),
        ]);
}
