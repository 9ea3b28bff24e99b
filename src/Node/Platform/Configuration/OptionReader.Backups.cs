namespace RaftCluster.Node.Platform.Configuration;

/// <content>
/// The reader parses a node's options. This part reads those that name an S3 bucket for scheduled backups.
/// <c>_specified[name]</c> has an option's text, and is null if it was not given. <c>AddError</c> records an error, and
/// the reading continues with a placeholder, so that all errors are reported together.
/// </content>
public sealed partial class OptionReader
{
    /// <summary>
    /// Adds the bucket to the options, if <c>--backup-url</c> is specified.
    /// </summary>
    private NodeOptions WithBucket(NodeOptions options)
    {
        if (_specified["backup-url"] is not { } specified)
        {
            return options;
        }

        var url = S3Url.Parse(specified.Text);
        if (url is null)
        {
            AddError("backup-url", $"is not {S3Url.Form}");
        }

        if (IsSpecified("backup-folder"))
        {
            AddError("backup-url", "can't be combined with --backup-folder: specify only one of them");
        }

        return options with
        {
            BackupUrl = url,
            S3 = S3Options.Read(name => _specified[name]?.Text, options.Insecure, AddError),
        };
    }
}
