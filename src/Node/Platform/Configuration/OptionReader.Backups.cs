namespace RaftCluster.Node.Platform.Configuration;

/// <content>Reads the options that name an S3 bucket for scheduled backups.</content>
public sealed partial class OptionReader
{
    /// <summary>
    /// Adds the bucket to the options, if <c>--backup-url</c> is specified. It continues after an error, so that all
    /// errors are reported together.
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
            AddError("backup-url", "takes the place of --backup-folder: specify only one of them");
        }

        return options with
        {
            BackupUrl = url,
            S3 = S3Options.Read(name => _specified[name]?.Text, options.Insecure, AddError),
        };
    }
}
