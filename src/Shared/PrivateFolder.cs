namespace RaftCluster.Shared;

/// <summary>
/// Sets the permissions of folders that contain all rows, so that other users can't read them. This source is compiled
/// into the node and raftctl.
/// </summary>
internal static class PrivateFolder
{
    private const UnixFileMode Owner = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
    private const UnixFileMode Others = UnixFileMode.OtherRead | UnixFileMode.OtherWrite | UnixFileMode.OtherExecute;

    /// <summary>Creates a folder that only its owner may enter. An existing folder is left unchanged.</summary>
    /// <exception cref="IOException">The folder can't be created.</exception>
    /// <exception cref="UnauthorizedAccessException">The user may not create the folder.</exception>
    public static void Create(string path)
    {
        if (!Directory.Exists(path))
        {
            Directory.CreateDirectory(path);
            Restrict(path, Owner);
        }
    }

    public static void RestrictToOwner(string path) => Restrict(path, Owner);

    /// <summary>
    /// Removes the permissions of other users from an existing folder. Group permissions stay, because they may have
    /// been granted on purpose.
    /// </summary>
    /// <returns>True if other users can still enter the folder, because it belongs to another user.</returns>
    public static bool RemainsOpenAfterRestricting(string path)
    {
        if (OperatingSystem.IsWindows() || (File.GetUnixFileMode(path) & Others) == 0)
        {
            return false;
        }

        try
        {
            Restrict(path, ~Others);
            return false;
        }
        catch (Exception rejected) when (rejected is IOException or UnauthorizedAccessException)
        {
            return true;
        }
    }

    /// <summary>Removes all permissions but the allowed ones. Windows has no such modes.</summary>
    private static void Restrict(string path, UnixFileMode allowed)
    {
        if (!OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(path, File.GetUnixFileMode(path) & allowed);
        }
    }
}
