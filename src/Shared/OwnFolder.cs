namespace RaftCluster.Shared;

/// <summary>
/// Sets the permissions of folders that contain all rows, so that other users can't read them. This source is compiled
/// into the node and raftctl.
/// </summary>
internal static class OwnFolder
{
    private const UnixFileMode Owner = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
    private const UnixFileMode Others = UnixFileMode.OtherRead | UnixFileMode.OtherWrite | UnixFileMode.OtherExecute;

    /// <summary>Creates a folder that only its owner may enter. An existing folder is left unchanged.</summary>
    /// <exception cref="IOException">The folder can't be created.</exception>
    /// <exception cref="UnauthorizedAccessException">The user may not create the folder.</exception>
    public static void Make(string path)
    {
        if (!Directory.Exists(path))
        {
            Directory.CreateDirectory(path);
            Close(path, Owner);
        }
    }

    /// <summary>Restricts a new folder to its owner.</summary>
    public static void Keep(string path) => Close(path, Owner);

    /// <summary>
    /// Removes the permissions of other users from an existing folder. Group permissions stay, because they may have
    /// been granted on purpose.
    /// </summary>
    /// <returns>True if other users can still enter the folder, because it belongs to another user.</returns>
    public static bool StaysOpen(string path)
    {
        if (OperatingSystem.IsWindows() || (File.GetUnixFileMode(path) & Others) == 0)
        {
            return false;
        }

        try
        {
            Close(path, ~Others);
            return false;
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            return true;
        }
    }

    private static void Close(string path, UnixFileMode most)
    {
        if (!OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(path, File.GetUnixFileMode(path) & most);
        }
    }
}
