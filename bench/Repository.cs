namespace RaftCluster.Bench;

/// <summary>Locates files in the working copy that this program was built in.</summary>
internal static class Repository
{
    /// <summary>The node, built in the same configuration as this program.</summary>
    /// <exception cref="FileNotFoundException">
    /// It has not been built, or this program was moved out of its working copy.
    /// </exception>
    public static string Node() =>
        FindBuilt("src/Node", "raftcluster-node.dll")
        ?? throw new FileNotFoundException(
            "raftcluster-node.dll is not beside this program's project: build it, or name it with --program"
        );

    /// <summary>A file of a project's output, in the same configuration as this program; null for none.</summary>
    public static string? FindBuilt(string project, string file)
    {
        var built = new DirectoryInfo(AppContext.BaseDirectory);
        return Find(Path.Combine(project, "bin", built.Parent?.Name ?? "Release", built.Name, file));
    }

    /// <summary>A file by its path in the working copy; null if it is missing.</summary>
    public static string? Find(string path)
    {
        for (var folder = new DirectoryInfo(AppContext.BaseDirectory); folder is not null; folder = folder.Parent)
        {
            if (Path.GetFullPath(path, folder.FullName) is var file && File.Exists(file))
            {
                return file;
            }
        }

        return null;
    }
}
