"""Models that pages download from Hugging Face; they are kept in build/models for the next run."""

from pathlib import Path

from docs.blocks import ROOT

#: The value of HF_HOME while pages are tested.
MODELS: Path = ROOT / "build" / "models"
#: Model -> the files of it that a page requests.
FILES = {"Xenova/all-MiniLM-L6-v2": ["tokenizer.json", "onnx/model_quantized.onnx"]}
MODEL_PACKAGES = ["huggingface_hub", "onnxruntime", "tokenizers"]


def downloaded_models() -> Path:
    """The folder with all models, for pages that cannot reach the Internet."""
    from huggingface_hub import hf_hub_download

    for name, files in FILES.items():
        for file in files:
            hf_hub_download(name, file, cache_dir=MODELS / "hub")
    return MODELS
