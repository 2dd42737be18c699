// Reduces a large photo before its upload, and converts formats that only the browser can decode, such as HEIC.

const large = 4 << 20; // bytes
const width = 768; // pixels; the server creates the thumbnail from this

async function reduced(file: File): Promise<File> {
  const bitmap = await createImageBitmap(file); // applies the EXIF orientation
  const scale = Math.min(1, width / Math.max(bitmap.width, bitmap.height));
  const canvas = new OffscreenCanvas(Math.ceil(bitmap.width * scale), Math.ceil(bitmap.height * scale));
  const context = canvas.getContext("2d");
  if (!context) return file;
  context.imageSmoothingQuality = "high";
  context.drawImage(bitmap, 0, 0, canvas.width, canvas.height);
  bitmap.close();
  return new File([await canvas.convertToBlob()], file.name, { type: "image/png" });
}

export function startPhoto(input: HTMLInputElement): void {
  input.form?.addEventListener("submit", (event) => {
    const file = input.files?.[0];
    if (!file || file.size < large && input.accept.split(",").includes(file.type)) return;
    event.preventDefault();
    // If the browser cannot decode the file, the server reports the cause.
    void reduced(file).catch(() => file).then((upload) => {
      const list = new DataTransfer();
      list.items.add(upload);
      input.files = list.files;
      input.form?.submit();
    });
  });
}
